using System.Diagnostics.CodeAnalysis;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Jobs.Protocol.Clients;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Jobs.Driver.Clients;

// Sends the client's requests to one member at a time, and fails over to another. The link closes when the client is idle, so that only
// active clients cost the members anything.
[SuppressMessage("Design", "CA1001", Justification = "The cancellation source has no timer, and may be canceled after the node has stopped.")]
internal sealed partial class QueueClient
{
    private const int AssumedBytesPerSecond = 256 * 1024; // the transport accepts a request long before a slow path has delivered it

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(5), TimerInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MinPause = TimeSpan.FromMilliseconds(25), MaxPause = TimeSpan.FromMilliseconds(500), MaxIdlePause = TimeSpan.FromSeconds(10);

    // How long a member may be silent. The time grows while no member answers, because the cause may be a slow path or a busy machine.
    private static readonly TimeSpan MinSilenceTimeout = TimeSpan.FromSeconds(2), MaxSilenceTimeout = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan MaxTransferTime = TimeSpan.FromMinutes(1);

    private readonly CancellationTokenSource _stopSource = new();
    private readonly Signal _wake, _wakeTimer;
    private readonly Task _completion;
    private volatile bool _isConnected;
    private TimeSpan _pause = MinPause, _silenceTimeout = MinSilenceTimeout;

    private async Task RunAsync()
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(_stopSource.Token, Context.Termination);
        await Task.WhenAll(RunLoopAsync(SendCallsAsync), RunLoopAsync(ExpireCallsAsync), RunLoopAsync(WatchMembersAsync)).ConfigureAwait(false);
        Context.Discovery.Driver.Readiness.Remove(Status);
        Status.OnClosed();
        Update(core =>
        {
            _isClosed = true;
            return core.Expire(TimeSpan.MaxValue);
        });

        async Task RunLoopAsync(Func<CancellationToken, Task> loop)
        {
            try
            {
                await loop(stop.Token).ConfigureAwait(false);
            }
            catch (Exception error) when (error is OperationCanceledException or NetworkClosedException)
            {
                // The last handle was disposed, or the node has stopped.
            }
            catch (Exception error)
            {
                Context.Discovery.Driver.Node.Fail($"the client of the work queue {Name}", error);
            }
        }
    }

    private async Task ExpireCallsAsync(CancellationToken stop)
    {
        while (true)
        {
            // A deadline moves when its call joins or leaves a batch, so the wait is limited.
            var (deadline, hasCalls) = Update(core => (core.Expire(Context.Now), core.HasCalls));
            var delay = Max(Min(deadline - Context.Now, TimerInterval), TimeSpan.FromMilliseconds(1));
            await _wakeTimer.WaitAsync(hasCalls ? delay : Timeout.InfiniteTimeSpan, stop).ConfigureAwait(false);
        }
    }

    private async Task WatchMembersAsync(CancellationToken stop)
    {
        List<DiscoveredGroup> knownMembers = [];
        await foreach (var _ in Context.Discovery.WatchCatalogAsync(stop).ConfigureAwait(false))
        {
            var members = _dialer.FindMembers();
            if (!members.SequenceEqual(knownMembers))
                _wake.Set();
            knownMembers = members;
        }
    }

    private async Task SendCallsAsync(CancellationToken stop)
    {
        while (true)
        {
            var startedAt = Context.Now;
            var (link, reply) = await _dialer.ConnectAsync(_silenceTimeout, stop).ConfigureAwait(false);
            if (link is null)
            {
                Status.OnOffline(reply);
                Update(core => core.OnUnreachable(reply));
            }
            else if (await ServeAsync(link, reply, stop).ConfigureAwait(false) is { } failure)
            {
                _dialer.Demote(link.RemoteId);
                JobsLog.ClientFailsOver(_logger, Name, MemberDialer.DescribeFailure(link.RemoteId, failure).Message);
            }
            else
            {
                // The client stays online without a link, until it has a call or its last member has left.
                while (!Update(static core => core.HasCalls) && _dialer.FindMembers().Exists(member => member.Peer == link.RemoteId))
                    await _wake.WaitAsync(stop).ConfigureAwait(false);
                continue;
            }

            if (link is null && Context.Now - startedAt >= _silenceTimeout)
                _silenceTimeout = Min(2 * _silenceTimeout, MaxSilenceTimeout);
            var isWaiting = Update(static core => core.HasCalls) || _dialer.FindMembers().Exists(member => Context.IsSilent(member.Peer.GetValueOrDefault()));
            _pause = Min(2 * _pause, isWaiting ? MaxPause : MaxIdlePause);
            await _wake.WaitAsync(_pause, stop).ConfigureAwait(false);
        }
    }

    /// <summary>Sends requests until the client is idle, and closes the link. Returns the failure if the member has stopped serving.</summary>
    private async Task<ClientReply?> ServeAsync(Link link, ClientReply welcome, CancellationToken stop)
    {
        await using var linkScope = link.ConfigureAwait(false);
        Context.Peers.Watch(link.Connection)?.PortClosed += (_, _) => Context.Scheduler.Post(() => AbortAsync(link)); // the member's process has exited
        lock (_lock)
            _core.OnConnected(welcome);
        Status.OnOnline();
        _isConnected = true;
        try
        {
            for (var idleSince = Context.Now; ;)
            {
                if (link.Connection.CloseInfo is { } closeInfo)
                    return new(ClientStatus.Offline, $"its link was {ClientLinks.Escape(closeInfo.ToString())}");
                if (_dialer.FindObjection(link.RemoteId) is { } objection)
                    return objection;
                var (request, retryAt) = Update(core => (core.TakeRequest(Context.Now), core.RetryAt));
                if (request is null)
                {
                    if (Context.Now >= idleSince + IdleTimeout)
                        return null;
                    var delay = Min(retryAt, idleSince + IdleTimeout) - Context.Now;
                    await _wake.WaitAsync(Max(delay, TimeSpan.FromMilliseconds(1)), stop).ConfigureAwait(false);
                    continue;
                }

                var reply = await ExchangeAsync(link, request, stop).ConfigureAwait(false);
                if (!Update(core => core.OnReply(request, reply, Context.Now)))
                    return reply;
                (idleSince, _pause, _silenceTimeout) = (Context.Now, MinPause, MinSilenceTimeout);
            }
        }
        catch (MosaikException error)
        {
            if (error is MosaikTimeoutException)
                _silenceTimeout = Min(1.5 * _silenceTimeout, MaxSilenceTimeout);
            return new(ClientStatus.Offline, error.Message.TrimEnd('.'));
        }
        finally
        {
            _isConnected = false;
        }

        static Task AbortAsync(Link link)
        {
            link.Abort(CloseCode.Cancelled);
            return Task.CompletedTask;
        }
    }

    private async Task<ClientReply> ExchangeAsync(Link link, ClientRequest request, CancellationToken stop)
    {
        var transferTime = TimeSpan.FromSeconds(request.Jobs.Sum(static item => item.Job?.Body.Length ?? 0) / (double)AssumedBytesPerSecond);
        for (var isSent = false; ; isSent = true)
        {
            var timeout = _silenceTimeout + (isSent ? TimeSpan.Zero : transferTime);
            using var deadline = new Deadline(Context.TimeProvider, MaxTransferTime, "Waiting for a reply", link.RemoteId, stallTimeout: timeout, stop);
            if (!isSent)
                await link.SendMessageAsync(request, deadline).ConfigureAwait(false);
            var reply = link.Validate(await link.ReceiveMessageAsync<ClientReply>(deadline).ConfigureAwait(false));
            if (reply.Status != ClientStatus.Pending)
                return reply;
            if (!Update(static core => core.IsBatchAwaited))
                return new(ClientStatus.Interrupted, "it could not commit the request in time");
        }
    }
}
