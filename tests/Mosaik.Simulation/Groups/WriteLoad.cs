using System.Globalization;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Simulation.Groups;

internal enum WriteTarget
{
    Table,
    Map,
    Queue,
    Group,
}

internal enum WriteResult
{
    Pending,
    Succeeded,
    Canceled,
    Refused,
    Failed,
}

/// <summary>Offers numbered writes at a fixed rate, whatever has become of the earlier writes. The links limit the capacity.</summary>
internal sealed class WriteLoad(TimeProvider time, int valueLength = 8000)
{
    private const int TicksPerSecond = 50;

    private readonly string _padding = new('x', valueLength);
    private readonly long _startedAt = time.GetTimestamp();
    private readonly List<Func<int, CancellationToken, Task>> _writers = [];
    private Func<int, bool>? _contains;
    private List<int>? _applied;

    public static LinkConditions Link { get; } = new()
    {
        MinLatency = TimeSpan.FromMilliseconds(10),
        MaxLatency = TimeSpan.FromMilliseconds(10),
        Bandwidth = 3_000_000,
    };

    public List<Call> Calls { get; } = [];

    /// <summary>The indexes of the nodes that write in turn.</summary>
    public int[] Writers { get; set; } = [0];

    /// <summary>Each node's weak query, if the target is a group.</summary>
    public List<Func<Consistency, Task>> Queries { get; } = [];

    private double Now => time.GetElapsedTime(_startedAt).TotalSeconds;

    public void Open(Network node, WriteTarget target)
    {
        switch (target)
        {
            case WriteTarget.Table:
                var rows = node.Collections.Database("shop", static schema => new Shop(schema)).Rows;
                _writers.Add(async (number, token) => await rows.SetAsync(number, _padding, cancellationToken: token));
                _contains ??= number => rows.TryGetValue(number, out _);
                break;
            case WriteTarget.Map:
                var map = node.Collections.Map<int, string>("rows");
                _writers.Add(async (number, token) => await map.SetAsync(number, _padding, token));
                _contains ??= number => map.TryGetValue(number, out _);
                break;
            case WriteTarget.Queue:
                var queue = node.Jobs.WorkQueue<string>("rows");
                _writers.Add(async (_, token) => await queue.EnqueueAsync(_padding, cancellationToken: token));
                break;
            default:
                List<int> applied = [];
                var group = node.Groups.Join(GroupKey.FromSecret("rows"), () => new Journal(applied));
                _writers.Add(async (number, token) => await group.ExecuteAsync($"{number} {_padding}", token));
                Queries.Add(async consistency => await group.QueryAsync(default, consistency));
                _applied ??= applied;
                _contains ??= applied.Contains;
                break;
        }
    }

    /// <summary>Returns the writes per second that a burst of callers without deadlines achieves.</summary>
    public async Task<int> MeasureCapacityAsync()
    {
        const int count = 900;
        var start = Now;
        await BurstAsync(count, patience: null);
        return (int)(count / (Now - start));
    }

    public async Task<List<Call>> BurstAsync(int count, double? patience)
    {
        var first = Calls.Count;
        await Task.WhenAll(Enumerable.Range(0, count).Select(_ => CallAsync(patience)));
        return Calls[first..];
    }

    /// <summary>Returns the calls, of which some are still pending. A patience is in seconds, and null means that the call has no token.</summary>
    public async Task<List<Call>> OfferAsync(double perSecond, double seconds, Func<int, double?> getPatience)
    {
        var first = Calls.Count;
        for (var tick = 1; tick <= seconds * TicksPerSecond; tick++)
        {
            while (Calls.Count - first < perSecond * tick / TicksPerSecond)
                _ = CallAsync(getPatience(Calls.Count));
            await Task.Delay(TimeSpan.FromSeconds(1) / TicksPerSecond, time);
        }

        return Calls[first..];
    }

    /// <summary>Returns the successful calls per second during the last seconds.</summary>
    public double GetGoodput(double seconds) => Calls.Count(call => call.Result == WriteResult.Succeeded && call.FinishedAt > Now - seconds) / seconds;

    /// <summary>Lists the results of each node's calls by the time of their start.</summary>
    public string Summarize() => string.Join('\n', Calls.GroupBy(static call => (Time: (int)call.StartedAt / 2 * 2, call.Writer))
        .Select(static calls => $"{calls.Key.Time} s, n{calls.Key.Writer}: {string.Join(' ', calls.CountBy(static call => call.Result))}"));

    /// <summary>Checks what holds under any load, and returns the first broken rule or null.</summary>
    public string? FindViolation()
    {
        if (Calls.Find(static call => call.Result == WriteResult.Refused && (call.Patience is null || call.FinishedAt - call.StartedAt > 0.001)) is { } late)
            return $"call {late.Number} was refused late, or although it has no token";
        if (Calls.Find(call => call.Result == WriteResult.Refused && _contains?.Invoke(call.Number) == true) is { } executed)
            return $"call {executed.Number} was refused, but has been executed";
        var isReordered = (_applied ?? []).GroupBy(number => Calls[number].Writer).Any(static numbers => !numbers.SequenceEqual(numbers.Order()));
        return isReordered ? "the writes of a node were applied in another order" : null;
    }

    private async Task CallAsync(double? patience)
    {
        var call = new Call(Calls.Count, Writers[Calls.Count % Writers.Length], Now, patience);
        Calls.Add(call);
        using var source = patience is { } seconds ? new CancellationTokenSource(TimeSpan.FromSeconds(seconds), time) : null;
        var write = _writers[call.Writer](call.Number, source?.Token ?? default);
        await write.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        call.FinishedAt = Now;
        call.Result = write.Exception?.InnerException switch
        {
            null => write.IsCanceled ? WriteResult.Canceled : WriteResult.Succeeded,
            GroupOfflineException { Reason: OfflineReason.Overloaded, Outcome: OfflineOutcome.NotSubmitted }
                or CollectionOfflineException { Reason: OfflineReason.Overloaded, Outcome: OfflineOutcome.NotSubmitted } => WriteResult.Refused,
            _ => WriteResult.Failed,
        };
    }

    internal sealed record Call(int Number, int Writer, double StartedAt, double? Patience)
    {
        public double FinishedAt { get; set; }

        public WriteResult Result { get; set; }
    }

    internal sealed class Shop(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, string> Rows { get; } = schema.Table<int, string>("rows");

        public Table<int, string> Others { get; } = schema.Table<int, string>("others");
    }

    private sealed class Journal(List<int> applied) : IStateMachine<string, Unit, long>
    {
        public UniqueId Signature => UniqueId.From("write load");

        public void Apply(string command, in ApplyContext context) =>
            applied.Add(int.Parse(command.AsSpan(0, command.IndexOf(' ', StringComparison.Ordinal)), CultureInfo.InvariantCulture));

        public long Query(Unit query) => applied.Count;
    }
}
