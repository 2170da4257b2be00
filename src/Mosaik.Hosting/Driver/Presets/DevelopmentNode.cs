using System.Net;
using System.Reflection;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Groups;
using Mosaik.Monitoring.Driver;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;

namespace Mosaik.Hosting.Driver.Presets;

/// <summary>Supplies the settings that a host does not require in the Development environment (docs/guides/hosting.md#development).</summary>
/// <remarks>
/// Without settings, the application runs as a <see cref="SingleNode"/>, with its data in a local directory under the content
/// root. The node writes an <i>address file</i> into that directory, from which the <c>mosaik</c> CLI learns how to connect.
/// </remarks>
internal sealed partial class DevelopmentNode(IServiceProvider provider, string networkName) : IDisposable
{
    private static readonly TimeSpan LoadTimeout = TimeSpan.FromSeconds(30), LoadPollInterval = TimeSpan.FromMilliseconds(10);

    private readonly IHostEnvironment _environment = provider.GetRequiredService<IHostEnvironment>();
    private readonly ILogger _logger = provider.Logger;
    private string? _temporaryDirectory;
    private bool _usesLocalDirectory;

    /// <summary>Whether this is a test or a workspace with a project file. Both may run on a platform for replicas without being deployed.</summary>
    public bool IsDevelopersRun => IsTest || (Directory.Exists(_environment.ContentRootPath) && Directory.EnumerateFiles(_environment.ContentRootPath, "*.*proj").Any());

    private string LocalRoot => Path.Combine(_environment.ContentRootPath, NodeAddressFile.DevelopmentDirectoryName);

    /// <summary>
    /// Whether a test runs the application: the clock is fake, or another executable has loaded the application's assembly.
    /// <c>WebApplicationFactory</c> uses the Development environment and the project's content root, but tests must not share data with
    /// each other or with the developer's own node.
    /// </summary>
    private bool IsTest => provider.TestCluster is not null || ClusterPreset.IsFakeClock(provider.Clock.GetType())
        || AppDomain.CurrentDomain.GetAssemblies().Any(assembly =>
            assembly != Assembly.GetEntryAssembly() && assembly.GetName().Name == _environment.ApplicationName && assembly.EntryPoint is not null);

    public NetworkOptions AddDefaults(NetworkOptions options)
    {
        // With NoQuorum, the node may have Available data in a local directory, which the machine directory would leave behind.
        if (options.UsesMachineDirectory && !IsTest && !options.Allow.HasFlag(Allowances.NoQuorum))
            return options;
        var canFindPeers = options.CanFindPeers;
        if (options is { Replicas: null, RustCompatible: false } && !canFindPeers)
        {
            ThrowIfDeployed(options.Origin);
            options = options with { Replicas = 1 };
        }

        if (options is { Key: null, RustCompatible: false, BindAddresses: [], Peers.Count: > 0, SearchesByName: false, Relay.Urls: [] } && options.Peers.All(IsLocal))
            options = options with { BindAddresses = [new(IPAddress.Loopback, 0)] }; // a node without a key must not leave its machine
        if (options.Replicas == 1 && SingleNode.IsUnconnected(options))
        {
            options = SingleNode.Isolate(options with
            {
                LoggerFactory = options.LoggerFactory is { } loggers ? new QuietLoggerFactory(loggers) : null, // demotes Information to Debug
                Policy = options.Policy with { IsDevelopment = true },
            });
        }

        // Replicas of a project share the content root, so their ports tell their directories apart. A replica without a fixed port could
        // not find its directory again, and gets a temporary one. A node without peers needs no port in the name.
        var port = options.BindAddresses is [var first, ..] ? first.Port : 0;
        var hasStableDirectoryName = port != 0 || !canFindPeers;
        var needsLocalDirectory = options.DataDirectory is null || options.Policy.IsSoleNode; // for the data, or for the CLI's address file
        var localDirectory = !IsTest && hasStableDirectoryName && needsLocalDirectory
            ? Path.Combine(LocalRoot, Uri.EscapeDataString(port == 0 ? networkName : FormattableString.Invariant($"{networkName}-{port}")))
            : null;
        var needsNoDisk = options.RustCompatible || options.Allow.HasFlag(Allowances.NoPersistence);
        if (options.DataDirectory is null && needsNoDisk && !Directory.Exists(localDirectory)) // data that exists is never left behind
            return options;
        _usesLocalDirectory = localDirectory is not null;
        if (options.DataDirectory is null && localDirectory is null)
            _temporaryDirectory = Directory.CreateTempSubdirectory("mosaik-").FullName;
        return options with { DataDirectory = options.DataDirectory ?? localDirectory ?? _temporaryDirectory, AddressDirectory = localDirectory };
    }

    /// <summary>Keeps the local directory out of version control. A refused node must touch no file, so this follows the start.</summary>
    public void OnStarted()
    {
        if (!_usesLocalDirectory)
            return;
        var path = Path.Combine(Directory.CreateDirectory(LocalRoot).FullName, ".gitignore");
        using var gitIgnore = new FileStream(path, FileMode.OpenOrCreate, FileAccess.Write, FileShare.ReadWrite);
        gitIgnore.Write("*\n"u8);
    }

    /// <summary>Logs the start. A single node also waits until its data can be read.</summary>
    public async Task OnOpenedAsync(Network node, NetworkOptions options, CancellationToken cancellationToken)
    {
        if (options.DataDirectory is not null && provider.GetService<IHostApplicationLifetime>() is { } lifetime)
            lifetime.ApplicationStarted.Register(() => LogStarted(_logger, networkName, options.DataDirectory, DescribeDashboard(lifetime)));
        if (!options.Policy.IsSoleNode)
            return;
        var startedAt = TimeProvider.System.GetTimestamp();
        while (IsLoading(node) && TimeProvider.System.GetElapsedTime(startedAt) < LoadTimeout && !cancellationToken.IsCancellationRequested)
            await Task.Delay(LoadPollInterval, TimeProvider.System, CancellationToken.None).ConfigureAwait(false);
    }

    /// <summary>Deletes the files that must not outlive the node. The node must have stopped.</summary>
    public void Dispose()
    {
        try
        {
            if (Interlocked.Exchange(ref _temporaryDirectory, null) is { } directory)
                Directory.Delete(directory, recursive: true);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            LogCleanupFailed(_logger, error);
        }
    }

    /// <summary>Whether a group that this node can bring online alone has not been online yet.</summary>
    private static bool IsLoading(Network node) => node.Groups.Drivers.Any(static group =>
        group.Options is { Safety.VoterCount: 1, Role: not GroupRole.Learner, AllowBootstrap: true }
        && group.Status.Current is { OnlineTransitionCount: 0, Suspension: null }) || node.Collections.HasPendingSchema;

    [LoggerMessage(9300, LogLevel.Information, "Mosaik is running a development node of \"{Network}\" with its data in {Directory}{Dashboard}")]
    private static partial void LogStarted(ILogger logger, string network, string? directory, string dashboard);

    [LoggerMessage(9301, LogLevel.Debug, "The temporary files of the development node could not be deleted")]
    private static partial void LogCleanupFailed(ILogger logger, Exception error);

    private static bool IsLocal(string peer)
    {
        if (PeerSetting.ParseDnsHost(peer) is { } name)
            return IsLoopback(name.Host);
        var (address, hosts) = EndpointAddress.ParseWithHosts(peer);
        return hosts.Select(static host => host.Host).Concat(address.EndPoints.Select(static endPoint => $"{endPoint.Address}")).All(IsLoopback);

        static bool IsLoopback(string host) => host is "localhost" or "127.0.0.1";
    }

    /// <summary>Throws on a platform that runs replicas, where one voter is an unsafe default.</summary>
    private static void ThrowIfDeployed(StartOrigin origin)
    {
        if (origin.Deployment is null)
            return;
        throw new MosaikConfigurationException(
            $"{origin.Section}:Replicas",
            $"is missing in a deployment ({origin.Deployment}) whose environment is Development. Each replica would have separate data and grant the "
            + "same locks. Use another environment name, or set Replicas to 1 if only one process runs and its data may be lost");
    }

    private string DescribeDashboard(IHostApplicationLifetime lifetime)
    {
        var url = provider.GetService<IConfiguration>()?["urls"]?.Split(';')[0].TrimEnd('/');
        return DashboardRoute.Find(lifetime, nodeKey: null) is { } path ? $". Dashboard: {url}{path}" : "";
    }
}
