using System.Globalization;

namespace Mosaik.EndToEnd.Tests.Tables;

/// <summary>
/// Checks the output of TableClient. Each transfer also writes a log row, so the final table gives the serial order of all transfers,
/// including those whose outcome no client learned. The history is linearizable if a replay in that order explains every result and
/// respects real time.
/// </summary>
/// <param name="fail">Receives the name of a broken invariant, and the details.</param>
internal sealed class TableHistory(Action<string, string> fail)
{
    private readonly List<(bool IsRead, string Text, long Revision, long Start, long End)> _calls = [];
    private readonly List<string> _refused = [];
    private readonly Watcher[] _watchers = [new(), new(), new()];

    public int Calls => _calls.Count;

    public HashSet<string> Registered { get; } = new(StringComparer.Ordinal);

    /// <summary>Where the next process in a slot resumes that slot's watcher.</summary>
    public string CheckpointOf(int slot) => _watchers[slot].Checkpoint;

    public void Add(int slot, string line)
    {
        switch (line.Split(' '))
        {
            case [("ack" or "read") and var kind, var text, var revision, var start, var end]:
                _calls.Add((kind == "read", text, Number(revision), Number(start), Number(end)));
                break;
            case ["refused", var id]:
                _refused.Add(id);
                break;
            case ["registered", var name]:
                Registered.Add(name);
                break;
            case ["change", var checkpoint, var kind, var key, var revision, var value, var expiresAt, var now]:
                _watchers[slot].Checkpoint = checkpoint;
                Apply(_watchers[slot], kind, key, (revision, value, Number(expiresAt)), Number(now));
                break;
        }
    }

    /// <summary>Whether the session has expired, and exactly the running processes have ephemeral rows.</summary>
    public static bool HasExpired(string dump, IEnumerable<string> running) => RowsOf(dump).Keys
        .Where(static key => key == "session" || key.StartsWith("process/", StringComparison.Ordinal))
        .ToHashSet(StringComparer.Ordinal).SetEquals(running.Select(static name => $"process/{name}"));

    public bool WatchersHave(string dump) =>
        Array.TrueForAll(_watchers, watcher => string.Join(' ', watcher.Rows.Select(static row => $"{row.Key}={row.Value.Revision}={row.Value.Value}")) == dump);

    public void Check(string dump)
    {
        var (rows, balances) = (RowsOf(dump), new long[4]);
        List<(long Revision, long Start, string Balances)> serial = [(0, long.MinValue, "0,0,0,0")];
        foreach (var (id, (revision, value)) in rows.Where(static row => row.Key.StartsWith("log/", StringComparison.Ordinal)).OrderBy(static row => row.Value.Revision))
        {
            var parts = value.Split(';');
            balances[Number(parts[0])]--;
            balances[Number(parts[1])]++;
            serial.Add((revision, Number(parts[2]), string.Join(',', balances)));
            if (parts[3].Length > 0 && parts[3] != serial[^1].Balances)
                fail("transactions are serializable", $"{id} saw {parts[3]}, but the serial order gives {serial[^1].Balances}");
        }

        var stored = string.Join(',', balances.Select((_, i) => rows.GetValueOrDefault($"account/{i}").Value ?? "0"));
        if (stored != serial[^1].Balances)
            fail("transfers keep their sum", $"the table has {stored}, but its transfers give {serial[^1].Balances}");
        if (_refused.Find(rows.ContainsKey) is { } refused)
            fail("a refused write is not applied", refused);
        foreach (var call in _calls.Where(call => !call.IsRead && rows.GetValueOrDefault(call.Text).Revision != call.Revision))
            fail("an acknowledged write is applied once", $"{call} has the revision {rows.GetValueOrDefault(call.Text).Revision}");

        // Each call takes effect at its position in the serial order. No call may precede one that had completed before it started.
        var placed = _calls.ConvertAll(call => (Call: call, At: serial.FindLastIndex(state => state.Revision <= call.Revision)));
        foreach (var (call, at) in placed)
        {
            if (call.IsRead && call.Text != serial[at].Balances)
                fail("the history is linearizable", $"{call} should have read {serial[at].Balances}");
            if (placed.Exists(other => other.Call.End < call.Start && other.At > at) || serial.Take(at + 1).Any(state => state.Start > call.End))
                fail("the history is linearizable", $"{call} contradicts real time");
        }
    }

    private static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);

    private static Dictionary<string, (long Revision, string Value)> RowsOf(string dump) => dump.Split(' ', StringSplitOptions.RemoveEmptyEntries)
        .Select(static row => row.Split('=')).ToDictionary(static row => row[0], static row => (Number(row[1]), row[2]), StringComparer.Ordinal);

    private void Apply(Watcher watcher, string kind, string key, (string Revision, string Value, long ExpiresAt) row, long now)
    {
        if (kind == "Reset")
        {
            watcher.Rows.Clear();
        }
        else if (kind == "Set")
        {
            watcher.Rows[key] = row;
            if (key == "session" && row.ExpiresAt >= Number(row.Value))
                fail("an expired row satisfies no condition", $"the session was renewed after its time: {row}");
        }
        else
        {
            if (watcher.Rows.Remove(key, out var old) && old.ExpiresAt > now)
                fail("no row expires early", $"{key} {old} has expired at {now}");
            if (key.StartsWith("account/", StringComparison.Ordinal) != (kind == "Removed"))
                fail("the feed tells removals from expirations", $"{key} was {kind}");
        }
    }

    private sealed class Watcher
    {
        public SortedDictionary<string, (string Revision, string Value, long ExpiresAt)> Rows { get; } = new(StringComparer.Ordinal);

        public string Checkpoint { get; set; } = "0-0-0";
    }
}
