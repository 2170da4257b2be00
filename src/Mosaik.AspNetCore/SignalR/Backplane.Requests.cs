using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore.SignalR;

/// <content>
/// Runs an operation, such as a group join, on a client connection that another server hosts (the owner). The request goes to every server
/// that may be the owner. The owner accepts it, and the others reply that they lack the connection. If no server accepts it, the connection
/// is assumed to be closed. But if the last known owner (the likely owner) fails before it replies, the outcome is unknown and the call throws.
/// </content>
internal sealed partial class Backplane
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>The maximum extension of a response timeout while data is being transferred to or from the server.</summary>
    private static readonly TimeSpan MaxTimeoutExtension = TimeSpan.FromMinutes(10);

    /// <summary>Returns the connected servers that may be the owner. A server subscribes to a topic for each connection that it hosts.</summary>
    public List<(PeerId Peer, bool IsLikely)> GetCandidateServers(string connectionId) =>
        _broadcast.GetSubscribers(HubNames.GetTopic(HubDatumKind.Connections, connectionId));

    /// <summary>Registers a request to all servers that may host the client, including servers that are still connecting.</summary>
    public async ValueTask<RemoteRequest> CreateRequestAsync(string connectionId, CancellationToken cancellationToken)
    {
        await _broadcast.WaitForFirstCatalogAsync(cancellationToken).ConfigureAwait(false); // until the other servers are discovered
        var connectingPeers = _broadcast.ExpectedPeers; // read first, so that a server that connects meanwhile is not missed
        return Requests.Add([.. GetCandidateServers(connectionId), .. connectingPeers.Select(static peer => (Peer: peer, IsLikely: false))]);
    }

    /// <summary>Asks the owner of a client connection to perform an operation. The connection id is the message's first target.</summary>
    /// <returns>False if no reachable server hosts the connection. A server that could not be asked is logged.</returns>
    /// <exception cref="TimeoutException">The outcome is unknown, because a possible owner does not respond.</exception>
    public async Task<bool> SendRequestAsync(RemoteRequest request, HubDatum message, CancellationToken cancellationToken)
    {
        var connectionId = message.Targets[0];
        if (request.Recipients.Count > 0)
            await SendAsync(request.Recipients, message with { Call = request.Id }, cancellationToken).ConfigureAwait(false);
        var acceptedTask = request.Acceptance.WaitAsync(cancellationToken).AsTask();
        var startedAt = TimeProvider.System.GetTimestamp();
        var extension = TimeSpan.Zero;
        while (true)
        {
            await ((Task)acceptedTask).WaitAsync(CheckInterval, TimeProvider.System, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (acceptedTask.IsCompleted)
                break;
            var isTransferring = CheckPendingServers(request);
            if (isTransferring && extension < MaxTimeoutExtension)
                extension += CheckInterval;
            var isOverdue = TimeProvider.System.GetElapsedTime(startedAt) > _responseTimeout + extension;
            if (isOverdue && !request.Acceptance.IsCompleted && Requests.GetPendingServers(request) is [var unresponsiveServer, ..])
                throw CreateNoResponseError(unresponsiveServer, connectionId, $"did not report within {_responseTimeout}");
        }

        if (await acceptedTask.ConfigureAwait(false))
            return true;

        // No server accepted. UnconfirmedServers are those that failed before they replied.
        if (request.UnconfirmedServers.FindAll(request.IsLikelyOwner) is [var owner, ..])
            throw CreateNoResponseError(owner, connectionId, "has crashed or is unreachable, and did not report");

        // Assume that the connection is closed, but warn if some server could not be asked.
        var unreachableServers = request.UnconfirmedServers.Count > 0 ? request.UnconfirmedServers : _broadcast.UnreachablePeers;
        if (unreachableServers is [var unreachableServer, ..])
        {
            _metrics.RecordAssumedClosed();
            if (_logLimiter.ShouldLog(nameof(SignalRLog.Unconfirmed), out var suppressed))
                SignalRLog.Unconfirmed(_logger, _broadcast.Name, SettingText.Visible(connectionId), unreachableServer, suppressed);
        }
        else if (_broadcast.IsIsolated) // this server has not reached any of its seed nodes
        {
            _metrics.RecordAssumedClosed();
            if (_logLimiter.ShouldLog(nameof(SignalRLog.UnconfirmedInIsolation), out var suppressed))
                SignalRLog.UnconfirmedInIsolation(_logger, _broadcast.Name, SettingText.Visible(connectionId), suppressed);
        }

        return false;
    }

    /// <summary>Waits for the client's result of an accepted invocation. Null means that the client has disconnected.</summary>
    /// <exception cref="IOException">The client's server has crashed or is unreachable.</exception>
    public async Task<HubPayload?> WaitForResultAsync(RemoteRequest request, string connectionId, CancellationToken cancellationToken)
    {
        _wakeFailureDetection.Set();
        var result = await request.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        if (!request.IsOwnerLost)
            return result;
        _metrics.RecordFailure();
        throw new IOException(
            $"Connection '{SettingText.Visible(connectionId)}' is treated as disconnected, because its server {request.Owner:N} has crashed "
            + "or is unreachable. The client may have run the method.");
    }

    /// <summary>Polls the failure detector for the servers that owe a client result. Sleeps while no result is pending.</summary>
    private async Task WatchOwnersAsync()
    {
        var hasPending = false;
        while (!Requests.IsClosed)
        {
            if (!hasPending)
                await _wakeFailureDetection.WaitAsync(CancellationToken.None).ConfigureAwait(false);
            // Sleep for one interval, or until the receive loop exits.
            await _receiveLoop.WaitAsync(CheckInterval, TimeProvider.System, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            hasPending = CheckOwners();
        }
    }

    /// <summary>Stops waiting for results from failed servers. Returns whether any result was pending.</summary>
    private bool CheckOwners()
    {
        var owners = Requests.GetPendingResultOwners();
        foreach (var owner in owners)
        {
            if (_peers.Check(owner).State != PeerState.Answering)
                Requests.OnOwnerLost(owner);
        }

        return owners.Count > 0;
    }

    private TimeoutException CreateNoResponseError(PeerId server, string connectionId, string problem)
    {
        _metrics.RecordFailure();
        return new TimeoutException(
            $"Server {server:N} {problem} whether it has the connection '{SettingText.Visible(connectionId)}'. "
            + "If it has the connection and becomes reachable again soon, it will still perform the operation.");
    }

    /// <summary>
    /// Stops waiting for servers that are disconnected or suspected to have failed. Returns true if a response may be delayed by a data
    /// transfer that is in progress.
    /// </summary>
    private bool CheckPendingServers(RemoteRequest request)
    {
        var connectingPeers = _broadcast.ExpectedPeers;
        var connectedPeers = _broadcast.Listeners;
        var isTransferring = false;
        foreach (var server in Requests.GetPendingServers(request).Except(connectingPeers))
        {
            var (state, hasTransfer) = connectedPeers.Contains(server) ? _peers.Check(server) : default;
            isTransferring |= hasTransfer;
            if (state != PeerState.Answering)
            {
                var hasLeftGracefully = state is null && !_broadcast.UnreachablePeers.Contains(server);
                Requests.StopWaiting(request, server, hasLeftGracefully);
            }
        }

        return isTransferring;
    }
}
