using System.Buffers;
using System.Globalization;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.States;
using Mosaik.Groups.Protocol;
using Mosaik.Jobs;
using Mosaik.Primitives;

namespace Mosaik.Testing;

/// <summary>
/// Implements <see cref="StateMachineAssert"/>. Each trial runs a reference instance, which applies one command at a time, in lockstep with a
/// replica that gets to the same state in another way.
/// </summary>
internal sealed class ReplicaCheck<TCommand, TQuery, TResult, TReply>
{
    private const int BatchSize = 8, MaxSnapshots = 16;

    private static readonly DateTimeOffset StartTime = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly Func<IStateMachine<TCommand, TQuery, TResult>> _factory;
    private readonly IDatumCodec<TCommand> _codec;
    private readonly byte[][] _commands;
    private readonly TQuery[] _queries;
    private readonly CultureInfo _replicaCulture = CreateOtherCulture();

    public ReplicaCheck(
        Func<IStateMachine<TCommand, TQuery, TResult>> machineFactory, IEnumerable<TCommand> commands, IEnumerable<TQuery>? queries, DatumFormat? format)
    {
        ArgumentNullException.ThrowIfNull(machineFactory);
        ArgumentNullException.ThrowIfNull(commands);
        _factory = machineFactory;
        var machine = machineFactory();
        _codec = machine.CommandCodec ?? MachineFormat.CreateCommandCodec<TCommand>(format ?? DatumFormat.Postcard);
        _commands = [.. commands.Select(Encode)];
        _queries = [.. queries ?? (default(Unit) is TQuery unit && typeof(TQuery) == typeof(Unit) ? [unit] : [])];
        if (_commands.Length == 0)
            throw new ArgumentException("There must be at least one command.", nameof(commands));
        var hasQueries = _queries.Length > 0 && typeof(TResult) != typeof(Unit);
        if (!hasQueries && typeof(TReply) == typeof(Unit) && machine is not ISnapshotable { TypedState: not null })
            throw new ArgumentException("The queries must reveal the state, because the state machine has neither a typed state nor replies.", nameof(queries));
        if (ReferenceEquals(machine, machineFactory()))
            throw new ArgumentException("The factory must return a new state machine each time.", nameof(machineFactory));
    }

    public void Run()
    {
        (_factory() as ISnapshotable)?.TypedState?.Validate();
        RunInLockstep(_factory(), _factory(), start: 0, batchSize: 1, "Apply must not depend on a clock, randomness, the culture or a static field");
        RunInLockstep(_factory(), _factory(), start: 0, BatchSize, "ApplyBatch must have the same effect as Apply for each command");
        if (_factory() is not ISnapshotable)
            return;
        var step = (_commands.Length + MaxSnapshots - 1) / MaxSnapshots;
        int[] savedCounts = [.. Enumerable.Range(0, MaxSnapshots + 1).Select(i => Math.Min(i * step, _commands.Length)).Distinct()];
        var rule = _factory() is ISnapshotable { TypedState: not null }
            ? "State must hold everything that results depend on"
            : "Save and Load must preserve all of the state, and chunks that are declared immutable must not change";
        foreach (var count in savedCounts)
            CheckSnapshot(count, _factory(), rule);
        foreach (var count in savedCounts)
            CheckSnapshot(count, CreateAndApply(_commands.Length), "Load must replace the state that the instance already has");
    }

    private static CultureInfo CreateOtherCulture()
    {
        var culture = (CultureInfo)CultureInfo.CurrentCulture.Clone();
        culture.NumberFormat.NumberDecimalSeparator = culture.NumberFormat.NumberDecimalSeparator == "." ? "," : ".";
        culture.NumberFormat.NumberGroupSeparator = "'";
        culture.DateTimeFormat.ShortDatePattern = "dd'~'yyyy'~'MM";
        return culture;
    }

    private void CheckSnapshot(int savedCount, IStateMachine<TCommand, TQuery, TResult> replica, string rule)
    {
        // As in a group, the source applies further commands before each chunk is read.
        var source = CreateAndApply(savedCount);
        var chunks = new Queue<ReadOnlyMemory<byte>>();
        var next = savedCount;
        try
        {
            using var reader = ApplicationSnapshots.Capture((ISnapshotable)source).GetEnumerator();
            for (ApplyNext(); reader.MoveNext(); ApplyNext())
                chunks.Enqueue(reader.Current.ToArray());
            ((ISnapshotable)replica).Consume(chunks);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            throw new InvalidOperationException($"The snapshot after {DescribeCommand(savedCount)} cannot be saved or loaded. {error.Message}", error);
        }

        var reference = CreateAndApply(savedCount);
        rule = $"One of them has loaded a snapshot of {savedCount} commands. {rule}";
        Compare(reference, replica, savedCount, rule);
        RunInLockstep(reference, replica, savedCount, batchSize: 1, rule);

        void ApplyNext()
        {
            if (next < _commands.Length)
                Apply(source, next++, count: 1, isReplica: false);
        }
    }

    private void RunInLockstep(
        IStateMachine<TCommand, TQuery, TResult> reference, IStateMachine<TCommand, TQuery, TResult> replica, int start, int batchSize, string rule)
    {
        for (var first = start; first < _commands.Length; first += batchSize)
        {
            var count = Math.Min(batchSize, _commands.Length - first);
            var (expectedJobs, jobs) = (new JobRecorder(reference), new JobRecorder(replica));
            TReply[] expected = [.. Enumerable.Range(first, count).Select(index => Apply(reference, index, count: 1, isReplica: false, expectedJobs)[0])];
            var replies = Apply(replica, first, count, isReplica: true, jobs);
            for (var i = 0; i < count; i++)
                ThrowIfDifferent(expected[i], replies[i], "the reply", first + i + 1, rule);
            ThrowIfDifferent(expectedJobs.Jobs, jobs.Jobs, "the jobs", first + count, rule);
            Compare(reference, replica, first + count, rule);
        }
    }

    private void Compare(IStateMachine<TCommand, TQuery, TResult> reference, IStateMachine<TCommand, TQuery, TResult> replica, int appliedCount, string rule)
    {
        ThrowIfDifferent((reference as ISnapshotable)?.TypedState?.Value, (replica as ISnapshotable)?.TypedState?.Value, "State", appliedCount, rule);
        foreach (var query in _queries)
            ThrowIfDifferent(reference.Query(query), replica.Query(query), $"the result of the query {query}", appliedCount, rule);
    }

    private void ThrowIfDifferent(object? expected, object? actual, string subject, int appliedCount, string rule)
    {
        if (CopyComparer.FindDifference(expected, actual, checksSharing: false) is { } difference)
            throw new InvalidOperationException($"Two replicas differ after {DescribeCommand(appliedCount)}, in {subject}{difference.Path}. {rule}.");
    }

    private string DescribeCommand(int number) => number == 0 ? "no command" : $"command {number} ({Decode(number - 1)})";

    private IStateMachine<TCommand, TQuery, TResult> CreateAndApply(int count)
    {
        var machine = _factory();
        for (var index = 0; index < count; index++)
            Apply(machine, index, count: 1, isReplica: false);
        return machine;
    }

    private TReply[] Apply(IStateMachine<TCommand, TQuery, TResult> machine, int first, int count, bool isReplica, JobRecorder? jobs = null)
    {
        TCommand[] commands = [.. Enumerable.Range(first, count).Select(Decode)];
        var replies = new TReply[count];
        var term = new Term(1);
        var lastLogEntry = new LogCursor(term, new((ulong)(isReplica ? _commands.Length + 1 : first + count))); // differs between members
        var context = new ApplyContext(default, default, new(term, new((ulong)first)), term, lastLogEntry)
        {
            Time = StartTime.AddMinutes(first / BatchSize),
            Jobs = jobs,
        };
        var culture = CultureInfo.CurrentCulture;
        CultureInfo.CurrentCulture = isReplica ? _replicaCulture : culture;
        try
        {
            // The reference uses Apply, so that an ApplyBatch that disagrees with it is found.
            if (machine is IStateMachine<TCommand, TQuery, TResult, TReply> replying && isReplica)
                replying.ApplyBatch(commands, replies, context);
            else if (machine is IStateMachine<TCommand, TQuery, TResult, TReply> single)
                replies[0] = single.Apply(commands[0], context);
            else if (isReplica)
                machine.ApplyBatch(commands, context);
            else
                machine.Apply(commands[0], context);
            return replies;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            var place = isReplica ? "on a replica with another culture, batch or snapshot" : "on every replica";
            throw new InvalidOperationException($"Apply throws for {DescribeCommand(first + 1)} {place}, which would stop the group. {error.Message}", error);
        }
        finally
        {
            CultureInfo.CurrentCulture = culture;
        }
    }

    private byte[] Encode(TCommand command)
    {
        var bytes = new ArrayBufferWriter<byte>();
        _codec.Encode(command, bytes);
        return bytes.WrittenSpan.ToArray();
    }

    // Each instance gets its own copy of a command, which it may keep and modify.
    private TCommand Decode(int index) => _codec.TryDecode(_commands[index], out var command)
        ? command
        : throw new InvalidOperationException($"Command {index + 1} cannot be read back by the state machine's codec.");

    private sealed record RecordedJob(string Queue, object? Value, object? Options);

    private sealed class JobRecorder(object machine) : IJobSink
    {
        public List<RecordedJob> Jobs { get; } = [];

        public void Enqueue(string queue, object? value, object? options)
        {
            if (machine is not IJobPublisher publisher || !publisher.WorkQueues.Contains(queue, StringComparer.Ordinal))
                MissingOutbox.Instance.Enqueue(queue, value, options);
            Jobs.Add(new(queue, value, options));
        }
    }
}
