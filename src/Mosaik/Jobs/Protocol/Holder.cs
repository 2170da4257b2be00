namespace Mosaik.Jobs.Protocol;

/// <summary>The replicated record of a process that has workers or assigned jobs.</summary>
internal sealed class Holder(ulong session, Presence presence)
{
    public ulong Session => session;

    public Presence Presence { get; set; } = presence;

    /// <summary>The timestamp of the process's last command, on the queue's replicated clock.</summary>
    public long SeenAt { get; set; }

    /// <summary>The jobs assigned to the process, keyed by fencing token.</summary>
    public SortedList<long, Assignment> Running { get; } = [];

    /// <summary>The running jobs that must not be retried, keyed by fencing token.</summary>
    public SortedList<long, Withdrawal> Withdrawn { get; } = [];

    public Subscription[] Subscriptions { get; set; } = [];

    public bool HasNoSlotsOrJobs => Running.Count == 0 && Array.TrueForAll(Presence.Offers, static offer => offer.Slots == 0);

    public Offer? OfferFor(string group) => Array.FindIndex(Presence.Offers, offer => offer.Group == group) is >= 0 and var i ? Presence.Offers[i] : null;

    public int CountRunning(string group)
    {
        var count = 0;
        for (var i = 0; i < Running.Count; i++)
            count += Running.GetValueAtIndex(i).Group == group ? 1 : 0;
        return count;
    }
}

/// <summary>Why a running job must not be retried. Only a cancellation also interrupts the handler.</summary>
internal enum Withdrawal : byte
{
    None,
    Replaced,
    Canceled,
}
