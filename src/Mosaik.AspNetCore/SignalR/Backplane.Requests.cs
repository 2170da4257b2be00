using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Broadcasting;

namespace Mosaik.AspNetCore.SignalR;

/// <content>Operations on a client connection that another server hosts. That server must confirm each operation.</content>
internal sealed partial class Backplane
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>The maximum extension of a response timeout while data is being transferred to or from the server.</summary>
    private static readonly TimeSpan MaxExtension = TimeSpan.FromMinutes(10);

    /// <summary>Returns the connected servers that may host the client. <c>IsLikely</c> marks a last known host.</summary>
    public List<(PeerId Peer, bool IsLikely)> ServersOf(string connection) => _broadcast.SubscribersOf(HubNames.TopicOf(HubDatumKind.Connections, connection));

    /// <summary>Registers a request to all servers that may host the client, including servers that are still connecting.</summary>
    public async ValueTask<RemoteRequest> CreateRequestAsync(string connection, CancellationToken cancellationToken)
    {
        await _broadcast.WaitForFirstContactAsync(cancellationToken).ConfigureAwait(false);
        var expected = _broadcast.ExpectedPeers; // read first, so that a server that connects meanwhile is not missed
        return Requests.Add([.. ServersOf(connection), .. expected.Select(static peer => (peer, false))]);
    }

    /// <summary>
    /// Asks the server that hosts a client connection to perform an operation. The connection id is the message's first target.
    /// </summary>
    /// <returns>False if no reachable server hosts the connection. If some server could not be asked, this outcome is also logged.</returns>
    /// <exception cref="TimeoutException">
    /// The outcome is unknown, because a server that probably hosts the connection does not respond.
    /// </exception>
    public async Task<bool> SendRequestAsync(RemoteRequest request, HubDatum datum, CancellationToken cancellationToken)
    {
        var connection = datum.Targets[0];
        if (request.Recipients.Count > 0)
            await SendAsync(request.Recipients, datum with { Call = request.Id }, cancellationToken).ConfigureAwait(false);
        var isAccepted = request.IsAccepted.WaitAsync(cancellationToken).AsTask();
        var (start, extension) = (TimeProvider.System.GetTimestamp(), TimeSpan.Zero);
        while (true)
        {
            await ((Task)isAccepted).WaitAsync(CheckInterval, TimeProvider.System, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (isAccepted.IsCompleted)
                break;
            if (CheckPendingServers(request) && extension < MaxExtension)
                extension += CheckInterval;
            if (TimeProvider.System.GetElapsedTime(start) > _responseTimeout + extension && !request.IsAccepted.IsCompleted
                && Requests.PendingServersOf(request) is [var unresponsive, ..])
                throw NoResponseError(unresponsive, connection, $"did not report within {_responseTimeout}");
        }

        if (await isAccepted.ConfigureAwait(false))
            return true;
        if (request.Unconfirmed.FindAll(request.IsLikelyAt) is [var owner, ..])
            throw NoResponseError(owner, connection, "has crashed or is unreachable, and did not report");
        if ((request.Unconfirmed.Count > 0 ? request.Unconfirmed : _broadcast.UnreachablePeers) is [var absent, ..])
        {
            _metrics.AssumedClosed();
            if (_logLimiter.TryPass(nameof(SignalRLog.Unconfirmed), out var suppressed))
                SignalRLog.Unconfirmed(_logger, _broadcast.Name, SettingText.Visible(connection), absent, suppressed);
        }
        else if (_broadcast.IsIsolated)
        {
            _metrics.AssumedClosed();
            if (_logLimiter.TryPass(nameof(SignalRLog.UnconfirmedInIsolation), out var suppressed))
                SignalRLog.UnconfirmedInIsolation(_logger, _broadcast.Name, SettingText.Visible(connection), suppressed);
        }

        return false;
    }

    /// <summary>
    /// Waits for the client's result of an invocation that a server has accepted. Null means that the client has disconnected.
    /// </summary>
    /// <exception cref="IOException">The client's server has crashed or is unreachable.</exception>
    public async Task<HubPayload?> WaitForResultAsync(RemoteRequest request, string connection, CancellationToken cancellationToken)
    {
        _awaitsResult.Set();
        var result = await request.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        if (!request.IsOwnerLost)
            return result;
        _metrics.Failed();
        throw new IOException(
            $"Connection '{SettingText.Visible(connection)}' is treated as disconnected, because its server {request.Owner:N} has crashed "
            + "or is unreachable. The client may have run the method.");
    }

    /// <summary>Polls the failure detector for the servers that owe a client result. Sleeps while no result is pending.</summary>
    private async Task WatchOwnersAsync()
    {
        for (var hasPending = false; !Requests.IsClosed; hasPending = CheckOwners())
        {
            if (!hasPending)
                await _awaitsResult.WaitAsync(CancellationToken.None).ConfigureAwait(false);
            await _receiving.WaitAsync(CheckInterval, TimeProvider.System, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private bool CheckOwners()
    {
        var owners = Requests.OwnersOfPendingResults();
        foreach (var owner in owners)
        {
            if (_detector.Check(owner) is PeerHealth.Suspected or PeerHealth.Disconnected)
                Requests.OnOwnerLost(owner);
        }

        return owners.Count > 0;
    }

    private TimeoutException NoResponseError(PeerId server, string connection, string problem)
    {
        _metrics.Failed();
        return new TimeoutException(
            $"Server {server:N} {problem} whether it has the connection '{SettingText.Visible(connection)}'. "
            + "If it has the connection and becomes reachable again soon, it will still perform the operation.");
    }

    /// <summary>
    /// Stops waiting for servers that are disconnected or suspected to have failed. Returns true if a response may be delayed by a data
    /// transfer that is in progress.
    /// </summary>
    private bool CheckPendingServers(RemoteRequest request)
    {
        var (expected, connected, isTransferring) = (_broadcast.ExpectedPeers, _broadcast.Listeners, false);
        foreach (var server in Requests.PendingServersOf(request).Except(expected))
        {
            var health = connected.Contains(server) ? _detector.Check(server) : PeerHealth.Disconnected;
            isTransferring |= health == PeerHealth.Transferring;
            if (health is PeerHealth.Suspected or PeerHealth.Disconnected)
                Requests.GiveUp(request, server, hasLeft: health == PeerHealth.Disconnected && !_broadcast.UnreachablePeers.Contains(server));
        }

        return isTransferring;
    }
}
