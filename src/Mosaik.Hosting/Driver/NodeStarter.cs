using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Groups;
using Mosaik.Hosting.Driver.Presets;
using Mosaik.Hosting.Driver.Records;
using Mosaik.Hosting.Settings;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Driver;

/// <summary>
/// Starts a node exactly once, on first use. The first user is either the host, or a service that is created before the host starts.
/// </summary>
/// <remarks>
/// <para>The node's options come from the configuration, and then from the application's callbacks. The Development environment and
/// a test's cluster adjust them last. <c>Network.StartAsync</c> then applies the rules that hold for all nodes.</para>
/// <para>The registration holds what the application declared for this node, including its components (groups, collections and streams).
/// A host can have several nodes. <c>registration.Key</c> is the node's dependency injection key, or null for the default node.</para>
/// </remarks>
internal sealed class NodeStarter(IServiceProvider provider, NodeRegistration registration) : IAsyncDisposable, IDisposable
{
    private readonly ConcurrentQueue<string> _migrationSources = [];
    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _startCancellation = new();
    private Task<Network>? _startTask;

    public IServiceProvider Services => provider;

    public SettingsSection Section { get; } = new(provider.GetService<IConfiguration>(), registration.Section);

    public NodeSettings Settings => field ??= NodeSettings.Read(Section);

    /// <summary>The options that the node was started with, or null before the start.</summary>
    public NetworkOptions? Options { get; private set; }

    /// <summary>The defaults of the Development environment, or null if they do not apply.</summary>
    public DevelopmentNode? Development { get; private set; }

    /// <summary>Whether the host has begun to start, and has not finished. It stays true if the start fails.</summary>
    public bool IsHostStarting { get; set; }

    public Safety DefaultSafety => Network.Groups.DefaultSafety;

    public DatumFormat DefaultFormat => Network.Groups.Context.DefaultFormat;

    /// <summary>The running node.</summary>
    /// <remarks>
    /// This property blocks until the node has started. Dependency injection is synchronous, and a service that needs a
    /// <see cref="Mosaik.Network"/> may be created before the host starts. Blocking is safe, because a node starts in milliseconds and does
    /// not need the calling thread.
    /// </remarks>
#pragma warning disable VSTHRD002, VSTHRD104 // startup does not use a synchronization context
    public Network Network => StartAsync().GetAwaiter().GetResult();
#pragma warning restore VSTHRD002, VSTHRD104

    /// <summary>Starts the node on the first call. Later calls return the same task.</summary>
    /// <exception cref="MosaikConfigurationException">A setting is invalid. The message names the setting.</exception>
    public Task<Network> StartAsync()
    {
        lock (_lock)
            return _startTask ??= StartOnceAsync();
    }

    /// <summary>Makes the node leave its network, if it was started. This method is idempotent.</summary>
    /// <param name="abortToken">Aborts the graceful shutdown.</param>
    /// <param name="handoverTimeout">
    /// The time left of the host's shutdown timeout, which the node may spend on transferring its voter roles to other members, and on
    /// final snapshots. If the node's own <c>ShutdownTimeout</c> is configured, this time only limits those snapshots.
    /// </param>
    public async Task LeaveAsync(CancellationToken abortToken, TimeSpan? handoverTimeout = null)
    {
        Task<Network>? startTask;
        lock (_lock)
            startTask = _startTask;
        if (startTask is null)
            return;
        _startCancellation.Cancel(); // the host may stop while the node is still starting
        await ((Task)startTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // callers of StartAsync observe the error
        using var development = Development; // disposed last, even if the start has failed
        if (!startTask.IsCompletedSuccessfully)
            return;
        var network = await startTask.ConfigureAwait(false);
        var (holdsQuorum, startedAt) = (Options?.QuorumHoldTime is not null, network.TimeProvider.GetTimestamp());
        await using var abort = abortToken.Register(() =>
        {
            // The token also expires with the host's shutdown timeout, which must not end a hold. An earlier cancellation is the caller's.
            if (!(holdsQuorum && network.TimeProvider.GetElapsedTime(startedAt) >= handoverTimeout))
                network.Abort();
        }).ConfigureAwait(false);
        var hasDefaultTimeout = Settings.ShutdownTimeout is null && Options?.ShutdownTimeout == new NetworkOptions().ShutdownTimeout;
        if (handoverTimeout is { } timeLeft)
            network.SetHostTimeout(timeLeft, mayBorrow: hasDefaultTimeout);
        if (holdsQuorum)
            await network.HoldQuorumAsync(hasDefaultTimeout ? handoverTimeout.GetValueOrDefault() : default, mayHold: !IsHostStarting).ConfigureAwait(false);
        else if (handoverTimeout > TimeSpan.Zero && hasDefaultTimeout)
            await network.Groups.HandOverVotesAsync(handoverTimeout.Value).ConfigureAwait(false);
        await network.DisposeAsync().ConfigureAwait(false);
    }

#pragma warning disable VSTHRD002 // leaving needs no synchronization context
    public void Dispose() => LeaveAsync(CancellationToken.None).GetAwaiter().GetResult();
#pragma warning restore VSTHRD002

    public async ValueTask DisposeAsync() => await LeaveAsync(CancellationToken.None).ConfigureAwait(false);

    /// <summary>Records that a collection is the source of a migration, so that its settings are not reported as unused.</summary>
    public void AddMigrationSource(string name) => _migrationSources.Enqueue(name);

    /// <summary>
    /// Warns about configuration sections for unused collections. Call this after all components are open, because the source collections
    /// of migrations are not known earlier.
    /// </summary>
    public void WarnOfUnusedCollections() =>
        WarnOfUnusedSections($"{registration.Section}:Collections", GetCollectionNames().Union(_migrationSources, StringComparer.Ordinal));

    private async Task<Network> StartOnceAsync()
    {
        WarnOfLikelyTypos();
        var settings = Settings;
        var groupNames = registration.Components.Where(static component => component.Kind == "group").Select(static group => group.Name);
        WarnOfUnusedSections($"{registration.Section}:Groups", groupNames);

        // Nodes lists all nodes of the host, but is empty except in the first registration. This check therefore runs once.
        if (registration.Nodes.Count > 0)
            WarnOfUnusedSections($"{MosaikBuilder.RootSection}:Networks", registration.Nodes.Select(static n => n.Key).OfType<string>());
        var name = settings.Network ?? registration.NetworkName ?? registration.Key
            ?? throw Section.CreateException(nameof(settings.Network),
                "is missing. Set it to the network name, or pass the name to AddMosaik(\"name\")");
        if (registration.NetworkName is not null && registration.NetworkName != name)
            HostingLog.NetworkNameOverridden(provider.Logger, registration.Section);

        Options = ApplyPresets(name, GetConfiguredOptions());
        try
        {
            var network = await Network.StartAsync(name, Options, _startCancellation.Token).ConfigureAwait(false);
            Options = network.Options;
            return network;
        }
        catch (MosaikConfigurationException error) when (error.LockedDirectory is { } directory)
        {
            throw SecondInstance.Refuse($"{registration.Section}:{nameof(settings.DataDirectory)}", directory);
        }
    }

    private NetworkOptions GetConfiguredOptions()
    {
        var options = registration.Configure(CreateOptions(Settings));
        options = options with { Policy = provider.GetRequiredService<ReadYourWritesRegistration>().ApplyTo(options.Policy with { RegisteredNames = GetStoredNames() }) };
        return registration.Key is null ? ClusterRecords.Apply(options, provider.GetService<IConfiguration>()) : options;
    }

    private NetworkOptions CreateOptions(NodeSettings settings)
    {
        if (registration.Format is { } format && settings.Format is { } configuredFormat && configuredFormat.Name != format.Name)
            throw Section.CreateException(nameof(settings.Format), $"is {configuredFormat}, but the program calls UseFormat with {format}: remove one of the two");
        var options = new NetworkOptions
        {
            // Default to the host name, because only a named node learns the names of its peers.
            Name = settings.Name ?? (RecentNames.IsValidName(Environment.MachineName) ? Environment.MachineName : null),
            SecretKey = settings.Secret,
            Key = settings.Key, // the network key, a pre-shared secret
            PreviousKey = settings.PreviousKey,
            Replicas = settings.Replicas,
            Role = settings.Role,
            RustCompatible = settings.RustCompatible,
            Zone = settings.Zone,
            Host = settings.Host,
            ClusterId = settings.ClusterId,
            WaitForPeers = settings.WaitForPeers,
            Backup = settings.Backup,
            RestoreFrom = settings.RestoreFrom,
            RestoreReplaces = settings.RestoreReplaces,
            BackupKey = settings.BackupKey,
            PreviousBackupKey = settings.PreviousBackupKey,
            MemoryQuota = settings.MemoryQuota,
            DiskQuota = settings.DiskQuota,
            DataDirectory = ResolveDataDirectory(settings),
            BindAddresses = settings.Listen,
            Peers = settings.Peers,
            OnlineTimeout = TimeSpan.Zero, // startup does not wait for a relay; the health checks report a missing one
            Reach = settings.Reach,
            Allow = settings.Allow,
            Mdns = settings.Mdns,
            DhtNodes = settings.DhtNodes,
            RelayToken = settings.RelayToken,
            RelayOnly = settings.RelayOnly,
            PortMapping = settings.PortMapping,
            PortGuessing = settings.PortGuessing,
            PrometheusEndpoint = settings.PrometheusEndpoint,
            LoggerFactory = provider.GetService<ILoggerFactory>(),
            MeterFactory = provider.GetService<IMeterFactory>(),
        };
        if ((registration.Format ?? settings.Format) is { } chosenFormat) // otherwise RustCompatible, which a callback may set, chooses it
            options = options with { Format = chosenFormat };
        if (settings.Relays.Count > 0) // otherwise Reach chooses the relays
            options = options with { Relay = RelayMode.FromSetting(settings.Relays) };
        return options with
        {
            Discovery = options.Discovery with { Tags = [.. settings.Tags] },
            Groups = options.Groups with { ElectionTimeout = settings.ElectionTimeout },
            BackupInterval = settings.BackupInterval ?? options.BackupInterval,
            BackupRetention = settings.BackupRetention ?? options.BackupRetention,
            ShutdownTimeout = settings.ShutdownTimeout ?? options.ShutdownTimeout,
            QuorumHoldTime = settings.QuorumHoldTime,
            CongestionControl = settings.CongestionControl ?? options.CongestionControl,
            MaxDatagramSize = settings.MaxDatagramSize ?? options.MaxDatagramSize,
        };
    }

    private NetworkOptions ApplyPresets(string network, NetworkOptions options)
    {
        if (provider.IsDesignTime) // a build tool runs the host
            return DesignTime.Isolate(options);

        options = provider.TestCluster?.Isolate(network, options) ?? options;
        options.Validate();
        Development = provider.IsDevelopment ? new DevelopmentNode(provider, network) : null;
        options = ClusterPreset.Apply(options, provider, registration, Development);
        return Development?.AddDefaults(options) ?? options;
    }

    /// <summary>Whether other hosts can reach a node and join without a network key. Custom transports are not checked.</summary>
    public static bool AcceptsUnknownPeers(NetworkOptions options) => options is { Key: null, TransportFactory: null, ListensOnlyOnLoopback: false };

    /// <summary>Only the first registered node runs this check, which covers the settings of all nodes.</summary>
    private void WarnOfLikelyTypos()
    {
        if (registration.Nodes.Count == 0 || provider.GetService<IConfiguration>() is not { } configuration)
            return;
        foreach (var (key, problem) in SettingsLinter.Find(configuration))
            HostingLog.LikelyTypo(provider.Logger, key, problem);
    }

    /// <summary>Returns the names of the components that write replicated data.</summary>
    private HashSet<string> GetStoredNames() =>
    [
        with(StringComparer.Ordinal),
        .. registration.Components.Where(static component => component is { Kind: not ("producer" or "consumer" or "cache"), IsReader: false })
            .Select(static component => component.Name),
    ];

    /// <summary>Returns the names of the collections that can be configured in the <c>Collections</c> section.</summary>
    private IEnumerable<string> GetCollectionNames()
    {
        var registeredNames = registration.Components
            .Where(static component => component.Kind is not ("group" or "producer" or "consumer" or "cache"))
            .Select(static collection => collection.Name);
        if (registration.Key is not null)
            return registeredNames;

        // The default node also holds the collections of replicated settings, and of integrations such as Data Protection.
        return [.. registeredNames, .. LiveSettings.FindAll(provider).Select(static source => source.Name),
            .. provider.GetServices<CollectionInUse>().Select(static collection => collection.Name)];
    }

    /// <summary>
    /// Resolves the data directory. A node added with <c>AddKeyedMosaik</c> defaults to a subdirectory of the default node's data
    /// directory. Relative paths are resolved against the content root, because a system service's working directory is unpredictable.
    /// </summary>
    private string? ResolveDataDirectory(NodeSettings settings)
    {
        var path = settings.DataDirectory;
        if (path is null && registration.Key is { } key)
        {
            var rootSection = new SettingsSection(provider.GetService<IConfiguration>(), MosaikBuilder.RootSection);
            if (rootSection.GetValue<string?>(nameof(settings.DataDirectory), PathText.Read, defaultValue: null) is { } defaultNodeDirectory)
                path = Path.Combine(defaultNodeDirectory, "networks", Uri.EscapeDataString(key));
        }

        return path is null ? null : Path.Combine(provider.GetService<IHostEnvironment>()?.ContentRootPath ?? "", path);
    }

    /// <summary>
    /// Warns about subsections that match no known name, because a misspelled name could leave a collection with weaker safety settings
    /// than intended. This is not an error, because several applications may share one configuration file.
    /// </summary>
    private void WarnOfUnusedSections(string section, IEnumerable<string> knownNames)
    {
        string[] names = [.. knownNames];
        var knownKeys = names.Select(static knownName => knownName.Split(':')[0]); // a colon in a name starts a nested section
        foreach (var name in new SettingsSection(provider.GetService<IConfiguration>(), section).GetUnknownKeys(knownKeys))
            HostingLog.UnusedSection(provider.Logger, section, name, names.Length == 0 ? "none" : string.Join(", ", names));
    }
}
