namespace Mosaik.Jobs.Protocol;

/// <summary>
/// A work queue's replicated record of a process that has workers or assigned jobs. In its heartbeat, the process lists its workers as offers.
/// An offer names a consumer group and a number of slots: how many of that group's jobs the worker can run concurrently.
/// </summary>
internal sealed class WorkerProcess(ulong session, WorkerHeartbeat heartbeat)
{
    /// <summary>The id of the process in the queue.</summary>
    public ulong Session => session;

    public WorkerHeartbeat Heartbeat { get; set; } = heartbeat;

    /// <summary>The timestamp of the process's last command, on the queue's replicated clock.</summary>
    public long LastSeenAt { get; set; }

    /// <summary>The jobs assigned to the process, keyed by fencing token.</summary>
    public SortedList<long, Assignment> RunningJobs { get; } = [];

    /// <summary>The running jobs that must not be retried, keyed by fencing token.</summary>
    public SortedList<long, WithdrawalReason> WithdrawnJobs { get; } = [];

    /// <summary>The settings, such as job types, that the workers request for their consumer groups.</summary>
    public Subscription[] Subscriptions { get; set; } = [];

    public bool HasNoSlotsOrJobs => RunningJobs.Count == 0 && Array.TrueForAll(Heartbeat.Offers, static offer => offer.Slots == 0);

    public WorkerOffer? FindOffer(string group)
    {
        foreach (var offer in Heartbeat.Offers)
        {
            if (offer.Group == group)
                return offer;
        }

        return null;
    }

    public int CountRunning(string group)
    {
        var count = 0;
        for (var i = 0; i < RunningJobs.Count; i++)
            count += RunningJobs.GetValueAtIndex(i).Group == group ? 1 : 0;
        return count;
    }
}

/// <summary>Why a running job must not be retried. Only a cancellation also interrupts the handler.</summary>
internal enum WithdrawalReason : byte
{
    None,

    /// <summary>A new job with the same id has replaced the job.</summary>
    Replaced,

    Canceled,
}
