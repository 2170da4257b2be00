namespace Mosaik.EndToEnd.Tests;

/// <summary>
/// Records the operations of all clients with their start and end times, and checks them for linearizability against the final log.
/// </summary>
/// <remarks>
/// The log orders the writes, and a read that counted n strings comes after the n-th write. This order is a linearization if every
/// operation comes after all operations that completed before it started. Not thread-safe. Times are the host's stopwatch ticks.
/// </remarks>
internal sealed class GroupHistory
{
    private readonly Dictionary<string, (long Start, long? End)> _writes = new(StringComparer.Ordinal);
    private readonly HashSet<string> _refused = new(StringComparer.Ordinal);
    private readonly List<(int Count, long Start, long End)> _reads = [];
    private readonly List<long> _commits = [];

    /// <summary>How many writes were acknowledged.</summary>
    public int Acknowledged => _commits.Count;

    /// <summary>How many reads were answered.</summary>
    public int Reads => _reads.Count;

    public void Tried(string text, long start) => _writes.Add(text, (start, null));

    public void WasAcknowledged(string text, long end)
    {
        _writes[text] = (_writes[text].Start, end);
        _commits.Add(end);
    }

    public void WasRefused(string text) => _refused.Add(text);

    public void Read(int count, long start, long end) => _reads.Add((count, start, end));

    /// <summary>The longest time between two acknowledgements, in stopwatch ticks.</summary>
    public long LongestGap()
    {
        var sorted = _commits.Order().ToList();
        return sorted.Zip(sorted.Skip(1), static (a, b) => b - a).DefaultIfEmpty().Max();
    }

    /// <summary>Returns the ways in which <paramref name="log"/> contradicts the history.</summary>
    public IReadOnlyList<string> Violations(IReadOnlyList<string> log)
    {
        var violations = new List<string>();
        var places = new Dictionary<string, int>(StringComparer.Ordinal);
        for (var i = 0; i < log.Count; i++)
        {
            if (!places.TryAdd(log[i], i + 1))
                violations.Add($"{log[i]} was executed twice");
            else if (!_writes.ContainsKey(log[i]))
                violations.Add($"{log[i]} was executed, but nobody wrote it");
            else if (_refused.Contains(log[i]))
                violations.Add($"{log[i]} was executed, but its writer was told that it was not submitted");
        }

        // A read sorts after the last write that it saw.
        var operations = new List<(double Place, long Start, long End, string What)>();
        foreach (var (text, (start, end)) in _writes)
        {
            if (places.TryGetValue(text, out var place))
                operations.Add((place, start, end ?? long.MaxValue, text));
            else if (end is not null)
                violations.Add($"{text} was acknowledged and is lost");
        }

        operations.AddRange(_reads.Select(static r => (r.Count + 0.5, r.Start, r.End, $"a read of {r.Count}")));
        AddOrderViolations(operations, violations);
        return violations;
    }

    /// <summary>Reports each operation that is ordered before an operation that had completed when it started.</summary>
    private static void AddOrderViolations(List<(double Place, long Start, long End, string What)> operations, List<string> violations)
    {
        var ended = operations.OrderBy(static o => o.End).ToList();
        var (next, furthest) = (0, (Place: 0.0, What: ""));
        foreach (var operation in operations.OrderBy(static o => o.Start))
        {
            for (; next < ended.Count && ended[next].End < operation.Start; next++)
            {
                if (ended[next].Place > furthest.Place)
                    furthest = (ended[next].Place, ended[next].What);
            }

            if (operation.Place < furthest.Place)
                violations.Add($"{operation.What} (place {operation.Place}) began after {furthest.What} (place {furthest.Place}) had ended");
        }
    }
}
