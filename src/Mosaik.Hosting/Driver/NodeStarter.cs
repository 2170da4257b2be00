using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Net;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Groups;
using Mosaik.Hosting.Settings;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Driver;

/// <summary>Starts a node once, for whoever needs it first: the host, or a service that is made before.</summary>
internal sealed class NodeStarter(IServiceProvider provider, NodePlan plan) : IAsyncDisposable, IDisposable
{
    private readonly ConcurrentQueue<string> _sources = [];
    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _end = new();
    private Task<Network>? _network;

    /// <summary>The host's services.</summary>
    public IServiceProvider Services => provider;

    /// <summary>The section of the settings.</summary>
    public SettingsSection Section { get; } = new(provider.GetService<IConfiguration>(), plan.Section);

    /// <summary>What the settings say; read when first asked for.</summary>
    public NodeSettings Settings => field ??= NodeSettings.Read(Section);

    /// <summary>What the node was started with; null before.</summary>
    public NetworkOptions? Options { get; private set; }

    /// <summary>The safety of what names none.</summary>
    public Safety DefaultSafety => Network.Groups.DefaultSafety;

    /// <summary>The format of collections and groups whose settings name none.</summary>
    public DatumFormat DefaultFormat => Network.Groups.Context.DefaultFormat;

    /// <summary>The running node.</summary>
    /// <remarks>
    /// Services are made synchronously, and one that takes a <see cref="Mosaik.Network"/> may be made before the host starts. A node
    /// starts in milliseconds, on threads that wait for nobody.
    /// </remarks>
#pragma warning disable VSTHRD002, VSTHRD104 // there is no synchronization context that the start could need
    public Network Network => StartAsync().GetAwaiter().GetResult();
#pragma warning restore VSTHRD002, VSTHRD104

    /// <summary>Starts the node, or waits for a start that is under way.</summary>
    /// <exception cref="MosaikConfigurationException">A setting cannot work; the message names it.</exception>
    public Task<Network> StartAsync()
    {
        lock (_lock)
            return _network ??= StartOnceAsync();
    }

    /// <summary>Has the node leave, if there is one. May be called again.</summary>
    /// <param name="hurry">Cuts the goodbye short.</param>
    /// <param name="handoverTime">What the host's shutdown timeout leaves for handing votes over. It applies unless the node has its own timeout.</param>
    public async Task LeaveAsync(CancellationToken hurry, TimeSpan? handoverTime = null)
    {
        Task<Network>? start;
        lock (_lock)
            start = _network;
        if (start is null)
            return;
        _end.Cancel(); // a start that is under way, of a host that was stopped meanwhile
        await ((Task)start).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // who waited for the start was told
        if (!start.IsCompletedSuccessfully)
            return;
        var network = await start.ConfigureAwait(false);
        await using var abort = hurry.Register(network.Abort).ConfigureAwait(false);
        if (handoverTime > TimeSpan.Zero && Settings.ShutdownTimeout is null && Options?.ShutdownTimeout == new NetworkOptions().ShutdownTimeout)
            await network.Groups.HandOverVotesAsync(handoverTime.Value).ConfigureAwait(false);
        await network.DisposeAsync().ConfigureAwait(false);
    }

#pragma warning disable VSTHRD002 // leaving needs no synchronization context
    public void Dispose() => LeaveAsync(CancellationToken.None).GetAwaiter().GetResult();
#pragma warning restore VSTHRD002

    /// <inheritdoc/>
    public async ValueTask DisposeAsync() => await LeaveAsync(CancellationToken.None).ConfigureAwait(false);

    /// <summary>Notes that a collection is the source of a migration, so that its settings are in use.</summary>
    public void AddSource(string name) => _sources.Enqueue(name);

    /// <summary>Warns of settings for collections that nothing uses. The sources of migrations are known only once all parts are open.</summary>
    public void WarnOfUnusedCollections() => TellUnused($"{plan.Section}:Collections", CollectionNames().Union(_sources, StringComparer.Ordinal));

    private async Task<Network> StartOnceAsync()
    {
        WarnOfNearMisses();
        var settings = Settings;
        TellUnused($"{plan.Section}:Groups", plan.Parts.Where(static p => p.Kind == "group").Select(static p => p.Name));
        if (plan.Nodes.Count > 0)
            TellUnused($"{MosaikBuilder.RootSection}:Networks", plan.Nodes.Select(static n => n.Key).OfType<string>());
        var name = settings.Network ?? plan.Network ?? plan.Key
            ?? throw Section.Wrong(nameof(settings.Network),
                "is missing. Set it to the network name, or pass the name to AddMosaik(\"name\")");
        if (plan.Network is not null && plan.Network != name)
            HostingLog.OtherNetwork(provider.Logger, plan.Section);
        if (plan.Format is { } format && settings.Format is { } configured && configured.Name != format.Name)
            throw Section.Wrong(nameof(settings.Format), $"is {configured}, but the program calls UseFormat with {format}: remove one of the two");
        var options = new NetworkOptions
        {
            Name = settings.Name ?? (RecentNames.IsName(Environment.MachineName) ? Environment.MachineName : null), // given, so that it learns those of others
            SecretKey = settings.Secret,
            Key = settings.Key,
            PreviousKey = settings.PreviousKey,
            Replicas = settings.Replicas,
            Format = plan.Format ?? settings.Format ?? DatumFormat.Postcard,
            Zone = settings.Zone,
            ClusterId = settings.ClusterId,
            DataDirectory = DataDirectoryOf(settings),
            BindAddresses = settings.Listen,
            Peers = settings.Peers,
            OnlineTimeout = TimeSpan.Zero, // the host waits for no relay: the health checks say what is missing
            Mdns = settings.Mdns,
            DhtNodes = settings.DhtNodes,
            Relay = RelayMode.FromSetting(settings.Relays),
            RelayToken = settings.RelayToken,
            RelayOnly = settings.RelayOnly,
            PortMapping = settings.PortMapping,
            PortGuessing = settings.PortGuessing,
            LoggerFactory = provider.GetService<ILoggerFactory>(),
            MeterFactory = provider.GetService<IMeterFactory>(),
        };
        options = options with
        {
            Discovery = options.Discovery with { Tags = [.. settings.Tags] },
            Groups = options.Groups with { ElectionTimeout = settings.ElectionTimeout },
            ShutdownTimeout = settings.ShutdownTimeout ?? options.ShutdownTimeout,
            CongestionControl = settings.CongestionControl ?? options.CongestionControl,
            MaxDatagramSize = settings.MaxDatagramSize ?? options.MaxDatagramSize,
        };
        Options = plan.Configure(options);
        if (IsOpenToStrangers(Options))
            HostingLog.NoKey(provider.Logger, plan.Section);
        return await Network.StartAsync(name, Options, _end.Token).ConfigureAwait(false);
    }

    /// <summary>Whether other hosts can reach a node and join without a network key.</summary>
    public static bool IsOpenToStrangers(NetworkOptions options) => options.Key is null && options.TransportFactory is null
        && (options.Relay.Urls.Count > 0 || options.BindAddresses.Count == 0 || options.BindAddresses.Any(static at => !IPAddress.IsLoopback(at.Address)));

    /// <summary>The first node of the host checks the settings of all nodes.</summary>
    private void WarnOfNearMisses()
    {
        if (plan.Nodes.Count == 0 || provider.GetService<IConfiguration>() is not { } configuration)
            return;
        foreach (var (key, problem) in NearMisses.Find(configuration))
            HostingLog.NearMiss(provider.Logger, key, problem);
    }

    /// <summary>The collections that have settings.</summary>
    private IEnumerable<string> CollectionNames()
    {
        var added = plan.Parts.Where(static p => p.Kind is not ("group" or "producer" or "consumer" or "cache")).Select(static p => p.Name);
        return plan.Key is not null
            ? added
            : [.. added, .. LiveSettings.Of(provider).Select(static s => s.Name), .. provider.GetServices<CollectionInUse>().Select(static c => c.Name)];
    }

    /// <summary>Further nodes lie inside the host's directory, unless they name their own. The current directory of a service is anywhere.</summary>
    private string? DataDirectoryOf(NodeSettings settings)
    {
        var path = settings.DataDirectory;
        if (path is null && plan.Key is { } key && new SettingsSection(provider.GetService<IConfiguration>(), MosaikBuilder.RootSection)
            .Value<string?>(nameof(settings.DataDirectory), PathText.Read, null) is { } shared)
        {
            path = Path.Combine(shared, "networks", Uri.EscapeDataString(key));
        }

        return path is null ? null : Path.Combine(provider.GetService<IHostEnvironment>()?.ContentRootPath ?? "", path);
    }

    /// <summary>
    /// Several programs may share a file, so settings for what only others have are no error. But where a name is misspelled, a collection is
    /// less safe than its settings say.
    /// </summary>
    private void TellUnused(string section, IEnumerable<string> known)
    {
        string[] names = [.. known];
        foreach (var name in new SettingsSection(provider.GetService<IConfiguration>(), section).NamesBut(names.Select(static n => n.Split(':')[0])))
            HostingLog.Unused(provider.Logger, section, name, names.Length == 0 ? "none" : string.Join(", ", names));
    }
}
