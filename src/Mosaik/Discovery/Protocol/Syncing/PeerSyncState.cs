namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>The catalog sync state that <see cref="SyncTable"/> keeps for one peer.</summary>
internal sealed class PeerSyncState
{
    private TimeSpan _retryDeadline; // if the application asked to connect to this peer, syncs are retried until this time

    public SyncPhase Phase { get; private set; }

    /// <summary>Failures since the last success.</summary>
    public int FailureCount { get; set; }

    public TimeSpan LastFailureAt { get; set; }

    /// <summary>When the last sync, in either direction, succeeded; zero if none has.</summary>
    public TimeSpan SyncedAt { get; set; }

    /// <summary>Whether a connection to the peer was lost since the last sync, so that another sync is scheduled.</summary>
    public bool HasLostConnection { get; set; }

    /// <summary>Whether the peer has disappeared and this node is trying to reconnect.</summary>
    public bool IsMissing { get; set; }

    /// <summary>
    /// Whether the first sync was postponed to let gossip deliver the entries instead. A peer's sync is postponed at most once.
    /// </summary>
    public bool WasDeferred { get; set; }

    /// <summary>Whether another sync must follow the running one.</summary>
    public bool NeedsAnotherSync { get; set; }

    /// <summary>Whether the peer is a bootstrap peer, a dialed peer or a gossip neighbor.</summary>
    public bool HasPriority { get; private set; }

    public bool IsBootstrap { get; private set; }

    /// <summary>Incremented to invalidate the timers that were set earlier.</summary>
    public int TimerGeneration { get; private set; }

    /// <summary>Whether syncs are retried even if the peer is not in the catalog.</summary>
    public bool IsRetriedWithoutEntry(TimeSpan now) => IsBootstrap || IsMissing || now < _retryDeadline;

    /// <summary>Changes the phase and invalidates pending timers.</summary>
    public void SetPhase(SyncPhase phase)
    {
        Phase = phase;
        TimerGeneration++;
    }

    /// <summary>Marks the start of a sync, keeping pending timers valid.</summary>
    public void MarkSyncing() => Phase = SyncPhase.Syncing;

    public void InvalidateTimers() => TimerGeneration++;

    public void RecordReason(SyncReason reason, TimeSpan now, TimeSpan retryPeriod)
    {
        HasPriority |= reason != SyncReason.Learned;
        IsBootstrap |= reason == SyncReason.Bootstrap;
        if (reason == SyncReason.ExplicitDial)
            _retryDeadline = now + retryPeriod;
    }
}
