using Mosaik.Quic.Tls;

namespace Mosaik.Quic.Connection;

// Combines all connection timers into NextTimeout (RFC 9000 §10.1, RFC 9002 §6).
internal sealed partial class QuicConnectionCore
{
    /// <summary>When <see cref="HandleTimeout"/> must be called; null = nothing is pending.</summary>
    public TimeSpan? NextTimeout
    {
        get
        {
            if (!IsAlive)
                return _closeDeadline;
            var next = _idle.NextTimeout;
            Earlier(ref next, _loss.NextTimeout);
            Earlier(ref next, OneRttKeys.PreviousExpiry);
            Earlier(ref next, _paths.NextTimeout);
            if (!_blockedByAmplification && OneRttKeys.CanWrite)
                Earlier(ref next, _levels.Application.Space.Acks.Deadline);
            if (_blockedByPacer)
                Earlier(ref next, _paths.Current.Pacer.NextSendTime);
            if (_multipath is not null)
                AddTimeoutsOfPaths(_multipath, ref next);
            return next == TimeSpan.MaxValue ? null : next;
        }
    }

    /// <summary>Handles all expired timers. Calling it early is harmless.</summary>
    public void HandleTimeout(TimeSpan now)
    {
        if (State == ConnectionState.Drained)
            return;
        Touch();
        if (!IsAlive)
        {
            if (now >= _closeDeadline)
                EnterDrained(now);
        }
        else if (_idle.Expiry(now) is { } kind)
        {
            End(new QuicCloseInfo(kind, IsRemote: false, 0, ""));
            EnterDrained(now);
        }
        else
        {
            HandleTimersOfLife(now);
        }
        Check();
    }

    private void HandleTimersOfLife(TimeSpan now)
    {
        if (now >= OneRttKeys.PreviousExpiry)
            OneRttKeys.DropPrevious();
        HandleTimersOfPath(now, _carrier);
        if (_multipath is not null)
            HandleTimersOfPaths(now, _multipath);
        // An idle connection releases the memory that it needed at peak load.
        if (_idle.TryKeepAlive(now))
            _levels.Application.Space.Sent.Trim();
    }

    private void HandleTimersOfPath(TimeSpan now, NumberedPath path)
    {
        if (now >= path.Loss.NextTimeout)
        {
            var lostBefore = path.Loss.LostPackets;
            var unanswered = UnansweredProbes;
            path.Loss.OnTimeout(now);
            if (UnansweredProbes > unanswered && IsHandshakeConfirmed)
                _events.Raise(ConnectionEventKind.Unanswered);
            path.Sizes.Update(now);
            TraceRecovery(now, path.Loss, EncryptionLevel.OneRtt, lostBefore);
        }
        path.Addresses.HandleTimeout(now);
    }

    private static void Earlier(ref TimeSpan next, TimeSpan? candidate)
    {
        if (candidate is { } deadline && deadline < next)
            next = deadline;
    }
}
