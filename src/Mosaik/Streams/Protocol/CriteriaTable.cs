namespace Mosaik.Streams.Protocol;

/// <summary>The distinct filters of a stream's consumers. Each is evaluated once per message, however many consumers share it.</summary>
/// <remarks>Guarded by the producer's lock.</remarks>
internal sealed class CriteriaTable<T>
{
    private readonly List<Slot> _slots = [];
    private bool[] _results = [];
    private int _totalReferenceCount;

    /// <summary>Adds a consumer's filter and returns its index in the results, or <see cref="Backlog.NoFilter"/> for null.</summary>
    public int Add(CriteriaMatcher<T>? matcher)
    {
        if (matcher is null)
            return Backlog.NoFilter;
        _totalReferenceCount++;
        var index = _slots.FindIndex(slot => slot.ReferenceCount > 0 && slot.Matcher.Criteria.Equals(matcher.Criteria));
        if (index < 0)
            index = _slots.FindIndex(static slot => slot.ReferenceCount == 0);
        if (index < 0)
        {
            index = _slots.Count;
            _slots.Add(new Slot(matcher));
            _results = new bool[_slots.Count];
        }

        var selectedSlot = _slots[index];
        if (selectedSlot.ReferenceCount++ == 0)
            selectedSlot.Matcher = matcher;
        return index;
    }

    /// <summary>Releases a consumer's reference to a filter.</summary>
    public void Remove(int index)
    {
        if (index == Backlog.NoFilter)
            return;
        _totalReferenceCount--;
        _slots[index].ReferenceCount--;
    }

    /// <summary>Returns whether the message matches each filter, by index. The result is valid until the next call.</summary>
    public ReadOnlySpan<bool> Evaluate(T message)
    {
        if (_totalReferenceCount == 0)
            return [];
        for (var i = 0; i < _slots.Count; i++)
            _results[i] = _slots[i].ReferenceCount > 0 && _slots[i].Matcher.Matches(message);
        return _results;
    }

    private sealed class Slot(CriteriaMatcher<T> matcher)
    {
        public CriteriaMatcher<T> Matcher { get; set; } = matcher;

        public int ReferenceCount { get; set; }
    }
}
