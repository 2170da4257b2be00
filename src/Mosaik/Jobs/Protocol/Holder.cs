namespace Mosaik.Jobs.Protocol;

/// <summary>A process that has workers or holds jobs.</summary>
internal sealed class Holder(ulong session, Presence presence)
{
    public ulong Session => session;

    public Presence Presence { get; set; } = presence;

    /// <summary>The agreed time of its last command.</summary>
    public long SeenAt { get; set; }

    /// <summary>Its jobs, by fencing token.</summary>
    public SortedList<long, Assignment> Running { get; } = [];

    public Offer? OfferFor(string group) => Array.FindIndex(Presence.Offers, offer => offer.Group == group) is >= 0 and var i ? Presence.Offers[i] : null;

    public int CountRunning(string group) => Running.Values.Count(attempt => attempt.Group == group);
}
