using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>
/// Tracks requests for operations on a SignalR connection that another server (the owner) hosts. A request goes to all possible owners.
/// The owner accepts it, which confirms that the operation was performed. The other servers respond that they do not host the connection.
/// For a method invocation, the owner later also sends the client's result. Thread-safe.
/// </summary>
/// <param name="lastId">
/// The initial request id. It must exceed all ids used before this node restarted, because responses to those requests may still arrive.
/// </param>
internal sealed class RemoteRequests(ulong lastId)
{
    private const int Capacity = 100_000;

    private readonly Lock _lock = new();
    private readonly Dictionary<ulong, RemoteRequest> _pendingRequests = [];
    private ulong _lastId = lastId;
    private volatile bool _isClosed;

    public bool IsClosed => _isClosed;

    public ulong AllocateId() => Interlocked.Increment(ref _lastId);

    /// <summary>Registers a request. The caller must <see cref="Remove"/> it.</summary>
    /// <param name="servers">The possible owners, each with its value for <see cref="RemoteRequest.IsLikelyOwner"/>.</param>
    public RemoteRequest Add(List<(PeerId Peer, bool IsLikely)> servers)
    {
        var request = new RemoteRequest(AllocateId(), servers);
        lock (_lock)
        {
            if (_pendingRequests.Count == Capacity)
                throw new InvalidOperationException(
                    $"The limit of {Capacity} pending calls to other servers was reached. "
                    + "Await or cancel earlier calls before you make more.");
            _pendingRequests.Add(request.Id, request);
            if (request.PendingServers.Count == 0 || _isClosed)
                request.Acceptance.TrySetResult(false);
        }

        return request;
    }

    public void Remove(RemoteRequest request)
    {
        lock (_lock)
            _pendingRequests.Remove(request.Id);
    }

    public PeerId[] GetPendingServers(RemoteRequest request)
    {
        lock (_lock)
            return [.. request.PendingServers];
    }

    /// <summary>Returns the servers that have accepted a request and have not sent its result.</summary>
    public HashSet<PeerId> GetPendingResultOwners()
    {
        lock (_lock)
            return [.. _pendingRequests.Values.Where(static request => request.Owner is not null && !request.Result.IsCompleted)
                .Select(static request => request.Owner.GetValueOrDefault())];
    }

    /// <summary>Aborts the waits for results from a server that has crashed or is unreachable.</summary>
    public void OnOwnerLost(PeerId server)
    {
        lock (_lock)
        {
            foreach (var request in _pendingRequests.Values)
                AbortResult(server, request);
        }
    }

    /// <summary>Stops waiting for a server that has left gracefully (<paramref name="hasLeft"/>) or is unreachable.</summary>
    public void StopWaiting(RemoteRequest request, PeerId server, bool hasLeft)
    {
        lock (_lock)
            RemovePendingServer(server, request, isUnreachable: !hasLeft);
    }

    public void OnResponse(PeerId sender, HubDatum response)
    {
        lock (_lock)
        {
            var requestId = response.Call;
            if (!_pendingRequests.TryGetValue(requestId, out var request))
                return;
            // Unknown means that the sender does not host the connection.
            if (response.Kind == HubDatumKind.Unknown)
            {
                RemovePendingServer(sender, request, isUnreachable: false);
                return;
            }

            request.Owner = sender;
            request.Acceptance.TrySetResult(true);
            if (response.Kind == HubDatumKind.Result)
                request.Result.TrySetResult(response.Payloads is [var payload] ? payload : null);
        }
    }

    /// <summary>Stops waiting for a server after a gap (lost messages) in its broadcast, which most likely means that it has crashed.</summary>
    public void OnGap(PeerId sender)
    {
        lock (_lock)
        {
            foreach (var request in _pendingRequests.Values)
                RemovePendingServer(sender, request, isUnreachable: true);
        }
    }

    /// <summary>Completes all requests, because no more responses can arrive.</summary>
    public void Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            foreach (var request in _pendingRequests.Values)
            {
                foreach (var server in request.PendingServers.ToArray())
                    RemovePendingServer(server, request, isUnreachable: true);
                request.Result.TrySetResult(null);
            }
        }
    }

    private static void RemovePendingServer(PeerId server, RemoteRequest request, bool isUnreachable)
    {
        if (isUnreachable && request.PendingServers.Contains(server) && !request.Acceptance.IsCompleted)
            request.UnconfirmedServers.Add(server);
        if (request.PendingServers.Remove(server) && request.PendingServers.Count == 0)
            request.Acceptance.TrySetResult(false);
        AbortResult(server, request);
    }

    private static void AbortResult(PeerId server, RemoteRequest request)
    {
        if (request.Owner != server || request.Result.IsCompleted)
            return;
        request.IsOwnerLost = true;
        request.Result.TrySetResult(null);
    }
}

/// <summary>A request about a connection on another server.</summary>
internal sealed class RemoteRequest(ulong id, List<(PeerId Peer, bool IsLikely)> servers)
{
    public ulong Id => id;

    public IReadOnlyList<PeerId> Recipients { get; } = [.. servers.Select(static server => server.Peer).Distinct()];

    /// <summary>
    /// The servers that became unreachable before they responded, so any of them may be the owner. Final once <see cref="Acceptance"/> completes.
    /// </summary>
    public List<PeerId> UnconfirmedServers { get; } = [];

    /// <summary>The servers that have not been ruled out as the owner. Guarded by the lock of <see cref="RemoteRequests"/>.</summary>
    public HashSet<PeerId> PendingServers { get; } = [.. servers.Select(static server => server.Peer)];

    /// <summary>The server that hosts the connection. Guarded by the lock of <see cref="RemoteRequests"/>.</summary>
    public PeerId? Owner { get; set; }

    /// <summary>Whether <see cref="Result"/> is null because the owner became unreachable. It is set before the result.</summary>
    public bool IsOwnerLost { get; set; }

    /// <summary>Completes with true if a server has the connection and has performed the operation.</summary>
    public Completion<bool> Acceptance { get; } = new();

    /// <summary>The client's result of an invocation, or null if there will be none.</summary>
    public Completion<HubPayload?> Result { get; } = new();

    /// <summary>True if the server has announced the connection, or does not announce its connections at all.</summary>
    public bool IsLikelyOwner(PeerId server) => servers.Contains((server, true));
}
