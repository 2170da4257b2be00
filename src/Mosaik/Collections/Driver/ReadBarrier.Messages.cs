using Mosaik.Groups;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Driver;

/// <content>
/// Waits on behalf of a broadcast's message. A broadcast needs no quorum, so an outage delays it by at most one election timeout, once.
/// The listener then reads local data until a leader has answered again.
/// </content>
internal sealed partial class ReadBarrier
{
    // The wait is divided into steps, so that it notices progress, and so that a pause of this process does not look like an outage.
    private const int StepsPerElectionTimeout = 4;

    // A query travels to the leader, which confirms its leadership and sends the entries.
    private const int RoundTripsPerRound = 3;

    private volatile OverdueRound? _overdueRound;
    private long _waivedRound; // like _appliedRound, but it releases only messages

    // A new leader can acknowledge writes before it answers the overdue round.
    private bool IsOverdue => _overdueRound is { Round.IsCompleted: false } overdue && Status.Current.ElectionCount == overdue.ElectionCount;

    /// <summary>Waits for the writes that preceded a message, or until the group appears to have an outage.</summary>
    /// <param name="messageRound">The value of <see cref="LastStartedRound"/> after the message had arrived.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task WaitForMessageAsync(long messageRound, CancellationToken cancellationToken)
    {
        if (!MustWaitForMessage(messageRound))
            return;
        var round = JoinNextRound(context.Now);
        if (await TryApplyBeforeOutageAsync(round, cancellationToken).ConfigureAwait(false))
            return;
        _overdueRound = new(round, Status.Current.ElectionCount);
        WaiveMessages();
    }

    /// <summary>Like <see cref="WaitForMessageAsync"/>, but blocks.</summary>
    public void WaitForMessage(long messageRound)
    {
        if (!MustWaitForMessage(messageRound))
            return;
        instance.ThrowIfFailed();
        NodeWork.Block(() => WaitForMessageAsync(messageRound, CancellationToken.None));
    }

    private bool MustWaitForMessage(long messageRound)
    {
        if (!MustWait(messageRound) || Volatile.Read(ref _waivedRound) > messageRound)
            return false;
        if (!IsOverdue && CurrentOutage is null)
            return true;
        WaiveMessages();
        return false;
    }

    // The new number separates the messages that have arrived from later ones, which must wait again after the outage.
    private void WaiveMessages()
    {
        lock (_lock)
            Volatile.Write(ref _waivedRound, Interlocked.Increment(ref RoundCounter));
    }

    /// <summary>A replica that is catching up, or that is far from its leader, has no outage. It gets as much time as a request would.</summary>
    private async ValueTask<bool> TryApplyBeforeOutageAsync(Completion<(LogIndex Index, long Number)> round, CancellationToken cancellationToken)
    {
        var (startedAt, electionTimeout) = (context.Now, instance.Group.Options.Consensus.ElectionTimeout);
        var (step, idleTime, previous) = (electionTimeout / StepsPerElectionTimeout, TimeSpan.Zero, Status.Current);
        while (true)
        {
            using var deadline = new Deadline(context.TimeProvider, step, "The read", cancellationToken: cancellationToken);
            try
            {
                await ApplyAsync(round, deadline.Token).ConfigureAwait(false);
                return true;
            }
            catch (OperationCanceledException) when (deadline.IsExpired)
            {
                var status = Status.Current;
                var isCatchingUp = status.CommitChangeCount != previous.CommitChangeCount || status is { OnlineTransitionCount: 0, Leader: not null };
                var rtt = status.Leader is { } leader ? context.Discovery.Driver.Node.TryGetRtt(leader) : null;
                (idleTime, previous) = (isCatchingUp ? step : idleTime + step, status);
                if (idleTime + step > electionTimeout + (RoundTripsPerRound * (rtt ?? TimeSpan.Zero)) || context.Now - startedAt >= ScopeTimeout)
                    return false;
            }
            catch (Exception error) when (error is MosaikException or ObjectDisposedException)
            {
                return false; // the group has stopped, and the listener may still read the last state
            }
        }
    }

    private sealed record OverdueRound(Completion<(LogIndex Index, long Number)> Round, long ElectionCount);
}
