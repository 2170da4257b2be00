using Mosaik.Quotas.Protocol;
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

    // While memory is short, offers must not invite more uploads than fit. The last refused call stands for the size of the waiting calls.
    private long _refusedBytes;
    private (int Count, TimeSpan ExpiresAt) _invited;

    public int Running { get; private set; }

    /// <summary>The memory of the running calls, as <see cref="CallMemory"/> counts it.</summary>
    public long RunningBytes { get; private set; }

    public ConcurrencyLimit Limit { get; } = new();

    public bool IsStopping { get; private set; }

    public bool HasWaitingCallers => _waiting.Count > 0;

    public bool IsShortOfMemory => _refusedBytes > 0;

    public bool IsDrained => IsStopping && Running == 0;

    private int Capacity => Math.Min(capacity, Limit.Value);

    /// <summary>Occupies a slot and returns null, or returns the reason for the refusal.</summary>
    /// <param name="caller">The caller, or null if it cannot receive offers.</param>
    /// <param name="isStandby">Whether the handler must not run calls on this node.</param>
    /// <param name="bytes">The memory that the call needs.</param>
    /// <param name="memory">The memory of the running calls of all functions on this node. It is ignored for a call of 0 bytes.</param>
    /// <param name="now">The current time.</param>
    public ReplyStatus? Admit(TCaller? caller, bool isStandby, long bytes, Usage memory, TimeSpan now)
    {
        var hasOffer = caller is not null && _offerExpirations.Remove(caller);
        if (IsStopping || isStandby)
            return ReplyStatus.NotServed;
        Limit.OnArrival(Running + _waiting.Count, now);
        if (_invited.Count > 0)
            _invited = (_invited.Count - 1, now + ReservationTime);
        if (hasOffer ? Running >= Capacity : CountFreeSlots(now) <= 0)
            return ReplyStatus.Busy;
        if (bytes > 0 && CallMemory.CountFitting(bytes, memory, isIdle: RunningBytes == 0) == 0)
        {
            _refusedBytes = bytes;
            return ReplyStatus.Busy;
        }

        if (!hasOffer && _waiting.Count == 0)
            _refusedBytes = 0;
        Running++;
        RunningBytes += bytes;
        return null;
    }

    public void OnFinished(long bytes)
    {
        Running--;
        RunningBytes -= bytes;
        Invariant.Holds(Running >= 0 && Running < capacity && RunningBytes >= 0);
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
        if (_offerExpirations.Remove(caller))
            _invited = default;
    }

    public void Stop() => IsStopping = true;

    /// <summary>Returns the memory that the invited calls will need when they arrive.</summary>
    public long GetInvitedBytes(TimeSpan now) => CountInvited(now) * _refusedBytes;

    /// <summary>
    /// Returns the next caller to invite, and its share of the free slots. Call it after each event until it returns null. While
    /// <see cref="IsShortOfMemory"/>, <paramref name="memory"/> must include the invited calls of all functions.
    /// </summary>
    public (TCaller Caller, int Slots)? TakeOffer(Usage memory, TimeSpan now)
    {
        var invited = CountInvited(now);
        var fitting = IsShortOfMemory ? CallMemory.CountFitting(_refusedBytes, memory, isIdle: RunningBytes == 0 && invited == 0) : long.MaxValue;
        if (_waiting.Count == 0 || (int)Math.Min(CountFreeSlots(now), fitting) is not (> 0 and var freeSlots))
            return null;
        var offer = (Caller: _waiting[0], Slots: Math.Max(1, freeSlots / _waiting.Count));
        _waiting.RemoveAt(0);
        _offerExpirations[offer.Caller] = now + ReservationTime;
        if (IsShortOfMemory)
            _invited = (invited + offer.Slots, now + ReservationTime);
        return offer;
    }

    private int CountInvited(TimeSpan now) => _invited.ExpiresAt > now ? _invited.Count : 0;

    private int CountFreeSlots(TimeSpan now)
    {
        var count = Capacity - Running;
        foreach (var expiresAt in _offerExpirations.Values)
            count -= expiresAt > now ? 1 : 0;
        return count;
    }
}
