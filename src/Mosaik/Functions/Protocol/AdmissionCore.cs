using Mosaik.Waiting;

namespace Mosaik.Functions.Protocol;

/// <summary>Decides which calls a handler starts (docs/protocol/functions.md#capacity).</summary>
/// <remarks>
/// Calls wait at their callers, where they can still fail over. A free slot is reserved for the caller that has waited longest, because the
/// nearest caller would otherwise get every slot.
/// </remarks>
internal sealed class AdmissionCore<TCaller>(int capacity)
    where TCaller : class
{
    private static readonly TimeSpan ReservationTime = TimeSpan.FromSeconds(1);

    private readonly List<TCaller> _waiting = [];

    // An expired offer reserves nothing, but its caller may still use any idle slot. Slow uploads would otherwise displace each other forever.
    private readonly Dictionary<TCaller, TimeSpan> _offerExpirations = [];

    public int Running { get; private set; }

    public bool IsStopping { get; private set; }

    public bool HasWaitingCallers => _waiting.Count > 0;

    public bool IsDrained => IsStopping && Running == 0;

    /// <summary>Occupies a slot and returns null, or returns the reason for the refusal. The caller is null if it cannot receive offers.</summary>
    public ReplyStatus? Admit(TCaller? caller, bool isStandby, TimeSpan now)
    {
        var hasOffer = caller is not null && _offerExpirations.Remove(caller);
        if (IsStopping || isStandby)
            return ReplyStatus.NotServed;
        if (hasOffer ? Running >= capacity : CountFreeSlots(now) <= 0)
            return ReplyStatus.Busy;
        Running++;
        return null;
    }

    public void OnFinished()
    {
        Running--;
        Invariant.Holds(Running >= 0 && Running < capacity);
    }

    public void OnWaiting(TCaller caller)
    {
        if (!_waiting.Contains(caller))
            _waiting.Add(caller);
    }

    /// <summary>Removes the reservation of a caller, and its position in the queue.</summary>
    public void Remove(TCaller caller)
    {
        _waiting.Remove(caller);
        _offerExpirations.Remove(caller);
    }

    public void Stop() => IsStopping = true;

    /// <summary>Returns the next caller to invite, and its share of the free slots. Call it after each event until it returns null.</summary>
    public (TCaller Caller, int Slots)? TakeOffer(TimeSpan now)
    {
        if (_waiting.Count == 0 || CountFreeSlots(now) is not (> 0 and var freeSlots))
            return null;
        var offer = (Caller: _waiting[0], Slots: Math.Max(1, freeSlots / _waiting.Count));
        _waiting.RemoveAt(0);
        _offerExpirations[offer.Caller] = now + ReservationTime;
        return offer;
    }

    private int CountFreeSlots(TimeSpan now)
    {
        var count = capacity - Running;
        foreach (var expiresAt in _offerExpirations.Values)
            count -= expiresAt > now ? 1 : 0;
        return count;
    }
}
