using System.Diagnostics.CodeAnalysis;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Primitives;
using Microsoft.Extensions.ServiceDiscovery;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.ServiceDiscovery.Protocol;
using Mosaik.Waiting;

namespace Mosaik.ServiceDiscovery.Driver;

/// <summary>
/// Resolves service names to the URLs of live servers. Servers announce their services in the catalog, the gossiped list of all nodes.
/// Liveness probing of a server starts with the first query for one of its services, and continues until the server withdraws its
/// announcement. Disposing the endpoint providers does not stop the probing, because YARP discards its provider but still relies on the
/// change token. Thread-safe.
/// </summary>
internal sealed class ServiceDirectory : IServiceEndpointProviderFactory, IAsyncDisposable, IDisposable
{
    /// <summary>For this long after startup, queries wait for the node to discover its first peer.</summary>
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(3);

    private readonly Lock _lock = new();
    private readonly SortedDictionary<PeerId, Server> _servers = [];
    private readonly List<Task> _tasks = [];
    private readonly CancellationTokenSource _stopping = new();
    private readonly Network _network;
    private readonly ILogger _logger;
    private readonly long _startedAt = TimeProvider.System.GetTimestamp();
    private CancellationTokenSource _changeSource = new();
    private bool _isAwaitingFirstPeer = true;

    public ServiceDirectory(IServiceProvider provider, ILoggerFactory loggers)
    {
        _network = provider.GetService<Network>() ?? throw CreateMissingNodeException();
        _logger = loggers.CreateLogger("Mosaik.ServiceDiscovery");
        var watchTask = WatchCatalogAsync();
        lock (_lock)
            _tasks.Add(watchTask);
    }

    public static InvalidOperationException CreateMissingNodeException() => new(
        "Mosaik service discovery requires a Mosaik node. Call services.AddMosaik(\"network name\").");

    public bool TryCreateProvider(ServiceEndpointQuery query, [NotNullWhen(true)] out IServiceEndpointProvider? provider)
    {
        provider = new Provider(this, query); // accept every service name, because a server for it may join later
        return true;
    }

    public void Dispose() => _stopping.Cancel();

    public async ValueTask DisposeAsync()
    {
        Dispose();
        Task[] tasks;
        lock (_lock)
            tasks = [.. _tasks];
        await Task.WhenAll(tasks).ConfigureAwait(false);
    }

    private async Task WatchCatalogAsync()
    {
        try
        {
            await foreach (var update in _network.Discovery.WatchCatalogAsync(_stopping.Token).ConfigureAwait(false))
                Apply(update);
        }
        catch (Exception e) when (e is OperationCanceledException or NetworkClosedException)
        {
            // The host is stopping, which also happens when its node fails.
        }
    }

    private void Apply(CatalogUpdate update)
    {
        var removedServers = new List<Server>();
        bool hasChanged;
        lock (_lock)
        {
            hasChanged = _isAwaitingFirstPeer && update.Catalog.PeersCount > 0;
            if (hasChanged)
                _isAwaitingFirstPeer = false;
            foreach (var id in update.Added.Concat(update.Updated).Concat(update.Removed).Append(update.Catalog.LocalId))
            {
                var peer = update.Catalog.Get(id);
                var announcement = peer?.Description(ServiceOffer.DescriptionKey); // the text in which the peer lists its services
                var isUnchanged = _servers.TryGetValue(id, out var known) ? known.Matches(peer, announcement) : announcement is null;
                if (isUnchanged)
                    continue;
                hasChanged = true;
                if (_servers.Remove(id, out var previousServer))
                    removedServers.Add(previousServer);
                if (peer is not null && announcement is not null)
                    _servers[id] = new Server(peer, announcement, id == _network.Local.Id);
            }
        }

        foreach (var server in removedServers)
            server.Dispose();
        if (hasChanged)
            OnChanged();
    }

    private void OnChanged()
    {
        CancellationTokenSource change;
        lock (_lock)
            (change, _changeSource) = (_changeSource, new CancellationTokenSource());
        change.Cancel();
    }

    private async ValueTask PopulateAsync(ServiceEndpointQuery query, IServiceEndpointBuilder builder, CancellationToken cancellationToken)
    {
        // .NET service discovery writes a named endpoint as "_endpoint.service".
        var name = query.EndpointName is { } endpoint ? $"_{endpoint}.{query.ServiceName}" : query.ServiceName;
        while (true)
        {
            var (servers, isAwaitingFirstPeer, change) = FindAndProbeServers(name);
            var liveServers = Array.FindAll(servers, static s => s.IsAlive == true);
            // If no server is known to be alive, wait for the first peer or for pending probes (IsAlive is null).
            var timeout = TimeSpan.Zero;
            if (isAwaitingFirstPeer && servers.Length == 0)
                timeout = JoinTimeout - TimeProvider.System.GetElapsedTime(_startedAt);
            else if (liveServers.Length == 0 && servers.Any(static s => s.IsAlive is null))
                timeout = ServerProbe.ResponseTimeout;
            if (timeout <= TimeSpan.Zero)
            {
                // If no server responds, the cause may be a stall in this process, so return all servers instead of none.
                foreach (var url in SelectUrls(liveServers.Length > 0 ? liveServers : servers, name, query.IncludedSchemes))
                    builder.Endpoints.Add(ServiceEndpoint.Create(new UriEndPoint(url)));
                builder.AddChangeToken(new CancellationChangeToken(change));
                return;
            }

            var changeSignal = new Signal();
            await using (change.Register(changeSignal.Set).ConfigureAwait(false))
                await changeSignal.WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the servers of a service, and starts to probe them.</summary>
    private (Server[] Servers, bool IsAwaitingFirstPeer, CancellationToken Change) FindAndProbeServers(string name)
    {
        lock (_lock)
        {
            _stopping.Token.ThrowIfCancellationRequested();
            Server[] servers = [.. _servers.Values.Where(server => server.GetUrls(name).Any())];
            foreach (var server in servers.Where(static server => server.IsAlive is null && !server.IsProbed))
            {
                _tasks.RemoveAll(static task => task.IsCompletedSuccessfully);
                _tasks.Add(server.ProbeAsync(new ServerProbe(_network, server.Peer.Id, OnChanged, _logger), _stopping.Token));
            }

            return (servers, _isAwaitingFirstPeer, _changeSource.Token);
        }
    }

    /// <summary>Returns one URL per server, so that the load is even. Uses the first scheme that any server offers.</summary>
    private Uri[] SelectUrls(Server[] servers, string name, IReadOnlyList<string> schemes)
    {
        var urlsByServer = servers.Select(server => server.GetUrls(name).Select(GetLocation(server.Peer).Resolve).OfType<Uri>().ToArray()).ToArray();
        foreach (var scheme in schemes.Count > 0 ? schemes : ["https", "http"])
        {
            var matchingUrls = urlsByServer.Select(urls => Array.Find(urls, url => url.Scheme == scheme)).OfType<Uri>().ToArray();
            if (matchingUrls.Length > 0)
                return matchingUrls;
        }

        return [];
    }

    /// <summary>Returns where a server is as seen from this host. The result converts announced URLs to URLs that this host can call.</summary>
    private ServerLocation GetLocation(PeerInfo peer)
    {
        var addresses = peer.Address.EndPoints.Select(static endPoint => endPoint.Address).ToList();
        var connectedAddress = (_network.Local.PathTo(peer.Id) as TransportAddress.Ip)?.Address;

        // One matching address does not prove that the peer is on this host, because container bridges have the same address on many hosts.
        // Check the address of the current connection. Without a connection, all of the peer's addresses must be local.
        var localAddresses = _network.Local.Address.EndPoints.Select(static endPoint => endPoint.Address).ToHashSet();
        var isSameHost = connectedAddress is null ? addresses.Count > 0 && addresses.TrueForAll(IsLocalAddress) : IsLocalAddress(connectedAddress);
        return new ServerLocation(connectedAddress is null ? addresses : [connectedAddress, .. addresses], isSameHost || peer.Id == _network.Local.Id);

        bool IsLocalAddress(IPAddress address) => IPAddress.IsLoopback(address) || localAddresses.Contains(address);
    }

    private sealed class Provider(ServiceDirectory directory, ServiceEndpointQuery query) : IServiceEndpointProvider
    {
        // Like the built-in providers, skip a name that an earlier provider has resolved, so that configuration takes precedence.
        public ValueTask PopulateAsync(IServiceEndpointBuilder endpoints, CancellationToken cancellationToken) =>
            endpoints.Endpoints.Count > 0 ? default : directory.PopulateAsync(query, endpoints, cancellationToken);

        public ValueTask DisposeAsync() => default;

        public override string ToString() => "Mosaik";
    }
}
