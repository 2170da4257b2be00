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
/// Tracks the servers that announce services in the peer catalog. Liveness probing of a server starts with the first query for one of its
/// services, and continues until the server withdraws its announcement. Disposing the endpoint providers does not stop the probing, because
/// YARP discards its provider but still relies on the change token. Thread-safe.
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
    private CancellationTokenSource _change = new();
    private bool _isStarting = true;

    public ServiceDirectory(IServiceProvider provider, ILoggerFactory loggers)
    {
        _network = provider.GetService<Network>() ?? throw CreateMissingNodeException();
        _logger = loggers.CreateLogger("Mosaik.ServiceDiscovery");
        var watching = WatchCatalogAsync();
        lock (_lock)
            _tasks.Add(watching);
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
        var removed = new List<Server>();
        bool hasChanged;
        lock (_lock)
        {
            hasChanged = _isStarting && update.Catalog.PeersCount > 0;
            _isStarting &= !hasChanged;
            foreach (var id in update.Added.Concat(update.Updated).Concat(update.Removed).Append(update.Catalog.LocalId))
            {
                var peer = update.Catalog.Get(id);
                var text = peer?.Description(ServiceOffer.DescriptionKey);
                if (_servers.TryGetValue(id, out var known) ? known.Matches(peer, text) : text is null)
                    continue;
                hasChanged = true;
                if (_servers.Remove(id, out var before))
                    removed.Add(before);
                if (peer is not null && text is not null)
                    _servers[id] = new Server(peer, text, id == _network.Local.Id);
            }
        }

        foreach (var server in removed)
            server.Dispose();
        if (hasChanged)
            OnChanged();
    }

    private void OnChanged()
    {
        CancellationTokenSource change;
        lock (_lock)
            (change, _change) = (_change, new CancellationTokenSource());
        change.Cancel();
    }

    private async ValueTask PopulateAsync(ServiceEndpointQuery query, IServiceEndpointBuilder builder, CancellationToken cancellationToken)
    {
        var name = query.EndpointName is { } endpoint ? $"_{endpoint}.{query.ServiceName}" : query.ServiceName;
        while (true)
        {
            var (servers, isStarting, change) = Find(name);
            var alive = Array.FindAll(servers, static s => s.IsAlive == true);
            var timeout = isStarting && servers.Length == 0 ? JoinTimeout - TimeProvider.System.GetElapsedTime(_startedAt)
                : alive.Length == 0 && servers.Any(static s => s.IsAlive is null) ? ServerProbe.ResponseTimeout
                : TimeSpan.Zero;
            if (timeout <= TimeSpan.Zero)
            {
                // If no server responds, the cause may be a stall in this process, so return all servers instead of none.
                foreach (var url in UrlsOf(alive.Length > 0 ? alive : servers, name, query.IncludedSchemes))
                    builder.Endpoints.Add(ServiceEndpoint.Create(new UriEndPoint(url)));
                builder.AddChangeToken(new CancellationChangeToken(change));
                return;
            }

            var wake = new Signal();
            await using (change.Register(wake.Set).ConfigureAwait(false))
                await wake.WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the servers of a service, and starts to probe them.</summary>
    private (Server[] Servers, bool IsStarting, CancellationToken Change) Find(string name)
    {
        lock (_lock)
        {
            _stopping.Token.ThrowIfCancellationRequested();
            Server[] servers = [.. _servers.Values.Where(server => server.UrlsOf(name).Any())];
            foreach (var server in servers.Where(static server => server.IsAlive is null && !server.IsProbed))
            {
                _tasks.RemoveAll(static task => task.IsCompletedSuccessfully);
                _tasks.Add(server.ProbeAsync(new ServerProbe(_network, server.Peer.Id, OnChanged, _logger), _stopping.Token));
            }

            return (servers, _isStarting, _change.Token);
        }
    }

    /// <summary>Returns one URL per server, so that the load is even. Uses the first scheme that any server offers.</summary>
    private Uri[] UrlsOf(Server[] servers, string name, IReadOnlyList<string> schemes)
    {
        var offered = servers.Select(server => server.UrlsOf(name).Select(LocationOf(server.Peer).Resolve).OfType<Uri>().ToArray()).ToArray();
        return (schemes.Count > 0 ? schemes : ["https", "http"])
            .Select(scheme => offered.Select(urls => Array.Find(urls, url => url.Scheme == scheme)).OfType<Uri>().ToArray())
            .FirstOrDefault(static urls => urls.Length > 0) ?? [];
    }

    private ServerLocation LocationOf(PeerInfo peer)
    {
        var addresses = peer.Address.EndPoints.Select(static at => at.Address).ToList();
        var reached = (_network.Local.PathTo(peer.Id) as TransportAddress.Ip)?.Address;

        // One matching address does not prove that the peer is on this host, because container bridges have the same address on many hosts.
        // Check the address of the current connection. Without a connection, all of the peer's addresses must be local.
        var own = _network.Local.Address.EndPoints.Select(static at => at.Address).ToHashSet();
        var isSameHost = reached is null ? addresses.Count > 0 && addresses.TrueForAll(IsOwn) : IsOwn(reached);
        return new ServerLocation(reached is null ? addresses : [reached, .. addresses], isSameHost || peer.Id == _network.Local.Id);

        bool IsOwn(IPAddress address) => IPAddress.IsLoopback(address) || own.Contains(address);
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
