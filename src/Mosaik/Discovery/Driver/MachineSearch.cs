using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Win32.SafeHandles;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>Discovers the nodes of the same user on this machine (docs/protocol/discovery.md#on-one-machine).</summary>
/// <remarks>
/// A node lists itself before it reads the directory, so of two nodes that start at the same instant, at least one sees the other. Later
/// rounds only repair a deleted listing or a failed connection. During a key rotation, the node has one topic for each key. The node fails to
/// start without the directory only if the search is its only one (<paramref name="isRequired"/>). Beside mDNS, the node
/// contacts the listed nodes only after the search time, so that two new nodes do not mistake each other for the whole network.
/// </remarks>
internal sealed partial class MachineSearch(DiscoveryDriver discovery, RendezvousDirectory directory, IReadOnlyList<string> topics, bool isRequired)
    : ISubsystem
{
    /// <summary>Reaching one peer is enough, because its catalog lists the other peers.</summary>
    private const int MaxDialsPerRound = 16;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    private readonly LocalNode _node = discovery.Node;
    private readonly TaskSet _tasks = new(discovery.Scheduler);
    private readonly Lock _lock = new();
    private readonly Dictionary<string, SafeFileHandle> _listings = new(StringComparer.Ordinal);
    private List<PeerId> _deferredPeers = [];
    private bool _hasLeft, _hasWarned;

    public string Name => "discovery on this machine";

    public async ValueTask StartAsync(CancellationToken cancellationToken)
    {
        // The first round runs before the application can open a group, so that the group waits for the catalogs of the listed nodes.
        var peers = Search(isFirstRound: true);
        discovery.InitialSync.ExpectFoundPeers(peers);
        if (isRequired)
            await DialAsync(peers).ConfigureAwait(false);
        else
            _deferredPeers = peers;
    }

    public void OnOnline() => _tasks.Start(PollAsync);

    public ValueTask LeaveAsync(CancellationToken cancellationToken)
    {
        Withdraw();
        return default;
    }

    public async ValueTask DisposeAsync()
    {
        Withdraw();
        await _tasks.WhenEmptyAsync().ConfigureAwait(false);
    }

    private async Task PollAsync()
    {
        var timer = new Signal(discovery.Scheduler, discovery.TimeProvider);
        try
        {
            var searchTime = discovery.InitialSync.RemainingSearchTime;
            if (searchTime > TimeSpan.Zero)
                await timer.WaitAsync(searchTime, _node.Termination).ConfigureAwait(false);
            await DialAsync(_deferredPeers).ConfigureAwait(false);
            while (true)
            {
                await timer.WaitAsync(Interval, _node.Termination).ConfigureAwait(false);
                await DialAsync(Search(isFirstRound: false)).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The node is shutting down.
        }
    }

    private async ValueTask DialAsync(List<PeerId> peers)
    {
        peers.ForEach(discovery.FirstRound.OnPeerFound);
        foreach (var peer in peers)
            await discovery.RedialAsync(peer).ConfigureAwait(false); // a listed node may be stopping, so a failure deserves no warning
    }

    /// <summary>Lists this node, and returns the running nodes that it should contact.</summary>
    private List<PeerId> Search(bool isFirstRound)
    {
        try
        {
            if (!TryPublish())
                return [];
            if (isFirstRound)
                directory.DeleteStaleListings();
            var listings = topics.SelectMany(directory.List)
                .Where(listing => listing.Peer != _node.Id && (discovery.IsIsolated || !discovery.State.SignedEntries.ContainsKey(listing.Peer)))
                .Where(static listing => !RendezvousDirectory.DeleteIfStale(listing.Path))
                .DistinctBy(static listing => listing.Peer).ToList();
            while (listings.Count > MaxDialsPerRound)
                listings.RemoveAt(discovery.Random.NextBelow(listings.Count));

            // Store the addresses as if they came from gossip, so that they expire.
            _node.UpdateAddresses((book, now) => listings.ForEach(
                listing => book.Add(listing.Peer, AddressSource.Gossip, [new TransportAddress.Ip(new IPEndPoint(IPAddress.Loopback, listing.Port))], now)));
            _hasWarned = false;
            return listings.ConvertAll(static listing => listing.Peer);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            if (isFirstRound && isRequired)
                throw CreateException(directory.Location, error);
            if (!_hasWarned && isRequired)
                LogUnavailable(discovery.Logger, directory.Location, error.Message.TrimEnd('.'));
            else if (!_hasWarned)
                LogSkipped(discovery.Logger, directory.Location, error.Message);
            _hasWarned = true;
            return [];
        }
    }

    /// <summary>Creates the error with which a node fails to start if it cannot use the directory.</summary>
    public static MosaikConfigurationException CreateException(string location, Exception error) => new(
        "NetworkOptions.Reach",
        $"is ThisMachine, but the directory '{location}' cannot be used. {error.Message.TrimEnd('.')}. Delete the directory, and check that the "
        + "user has a writable home directory");

    /// <summary>Returns the socket that receives at 127.0.0.1, or null. An IPv6 socket is dual-stack only if no IPv4 address is bound.</summary>
    public static IPEndPoint? FindLoopbackSocket(IReadOnlyList<IPEndPoint> sockets) =>
        sockets.Any(static socket => socket.AddressFamily == AddressFamily.InterNetwork)
            ? sockets.FirstOrDefault(static socket => socket.Address.Equals(IPAddress.Loopback) || socket.Address.Equals(IPAddress.Any))
            : sockets.FirstOrDefault(static socket => socket.Address.Equals(IPAddress.IPv6Any));

    /// <summary>Creates the listings that are missing. Returns false if the node is leaving.</summary>
    private bool TryPublish()
    {
        lock (_lock)
        {
            if (_hasLeft || discovery.Options.IsObserver) // peers must not contact an observer (a read-only node)
                return !_hasLeft;
            if (FindLoopbackSocket([.. _node.Endpoint.LocalEndPoints]) is not { Port: var port })
                return true; // other nodes cannot reach this node at 127.0.0.1
            foreach (var path in topics.Select(topic => directory.GetPath(topic, _node.Id, port)))
            {
                if (_listings.TryGetValue(path, out var handle) && File.Exists(path))
                    continue;
                handle?.Dispose();
                _listings.Remove(path);
                _listings[path] = directory.Publish(path);
            }

            return true;
        }
    }

    private void Withdraw()
    {
        lock (_lock)
        {
            _hasLeft = true;
            foreach (var (path, handle) in _listings)
            {
                handle.Dispose();
                _ = RendezvousDirectory.DeleteIfStale(path);
            }

            _listings.Clear();
        }
    }

    [LoggerMessage(2910, LogLevel.Information,
        "This node needs a network to find the nodes on this machine, because the directory {Directory} cannot be used. {Problem}")]
    public static partial void LogSkipped(ILogger logger, string directory, string problem);

    [LoggerMessage(2900, LogLevel.Warning,
        "New nodes on this machine cannot find this node, because the directory {Directory} cannot be used. {Problem}. This node keeps retrying.")]
    private static partial void LogUnavailable(ILogger logger, string directory, string problem);
}
