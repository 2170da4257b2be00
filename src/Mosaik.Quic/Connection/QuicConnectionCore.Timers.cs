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
            var next = _idleTimer.NextTimeout;
            KeepEarliest(ref next, _loss.NextTimeout);
            KeepEarliest(ref next, OneRttKeys.PreviousKeysExpireAt);
            KeepEarliest(ref next, _addresses.NextTimeout);
            if (!_blockedByAmplification && OneRttKeys.CanWrite) // the ACK timer matters only if an ACK can be sent
                KeepEarliest(ref next, _levels.ApplicationLevel.Space.Acks.Deadline);
            if (_blockedByPacer)
                KeepEarliest(ref next, _addresses.Current.Pacer.NextSendTime);
            if (_multipath is not null)
                KeepEarliestMultipathTimeout(_multipath, ref next);
            return next == TimeSpan.MaxValue ? null : next;
        }
    }

    /// <summary>Handles all expired timers. Calling it early is harmless.</summary>
    public void HandleTimeout(TimeSpan now)
    {
        if (State == ConnectionState.Drained)
            return;
        SignalWork();
        if (!IsAlive)
        {
            if (now >= _closeDeadline)
                EnterDrained(now);
        }
        else if (_idleTimer.GetExpiredTimeout(now) is { } kind)
        {
            MarkClosed(new QuicCloseInfo(kind, IsRemote: false, Code: 0, Reason: ""));
            EnterDrained(now);
        }
        else
        {
            HandleTimersWhileAlive(now);
        }
        CheckInvariants();
    }

    private void HandleTimersWhileAlive(TimeSpan now)
    {
        if (now >= OneRttKeys.PreviousKeysExpireAt)
            OneRttKeys.DiscardPreviousKeys();
        HandlePathTimers(now, _activePath);
        if (_multipath is not null)
            HandleMultipathTimers(now, _multipath);
        // An idle connection releases the memory that it needed at peak load.
        if (_idleTimer.TryScheduleKeepAlive(now))
            _levels.ApplicationLevel.Space.Sent.Trim();
    }

    private void HandlePathTimers(TimeSpan now, ConnectionPath path)
    {
        if (now >= path.Loss.NextTimeout)
        {
            var previousLostCount = path.Loss.LostPacketCount;
            var previousTimeoutCount = ProbeTimeoutCount;
            path.Loss.OnTimeout(now);
            if (ProbeTimeoutCount > previousTimeoutCount && IsHandshakeConfirmed)
                _events.Raise(ConnectionEventKind.ProbeTimedOut);
            path.Mtu.Update(now);
            TraceRecovery(now, path.Loss, EncryptionLevel.OneRtt, previousLostCount);
        }
        path.Addresses.HandleTimeout(now);
    }

    private static void KeepEarliest(ref TimeSpan next, TimeSpan? candidate)
    {
        if (candidate is { } deadline && deadline < next)
            next = deadline;
    }
}
