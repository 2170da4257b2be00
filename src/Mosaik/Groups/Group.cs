using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Diagnostics;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Driver.Telling;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// A handle to a group this node is a member of: commands are replicated to all members in one order, queries ask the
/// state, and one of the members leads.
/// </summary>
/// <remarks>
/// <para>Work starts at the call: a command is encoded and queued before the method returns, and errors of the encoding
/// are thrown by the call. Cancelling the token of a call stops the observation, not the command.</para>
/// <para>Calls of all handles of one node keep their order as long as leadership is stable. What an acknowledgement is
/// worth depends on <see cref="GroupOptions.Safety"/>.</para>
/// <para>Thread-safe and cheap. The group is left when its last handle on this node is disposed.</para>
/// </remarks>
/// <typeparam name="TCommand">What changes the state.</typeparam>
/// <typeparam name="TQuery">A question.</typeparam>
/// <typeparam name="TResult">The answer.</typeparam>
public partial class Group<TCommand, TQuery, TResult> : IAsyncDisposable
{
    private readonly NetworkGroups _groups;
    private readonly GroupInstance<TCommand, TQuery, TResult> _instance;
    private readonly GroupDriver _driver;
    private int _disposed;

    internal Group(NetworkGroups groups, GroupInstance<TCommand, TQuery, TResult> instance)
    {
        _groups = groups;
        _instance = instance;
        _driver = instance.Driver;
        When = new GroupWhen(_driver.GroupId, _driver.Status);
    }

    /// <summary>
    /// The id of the group. It can change before the group is first online, if the node finds that the group exists with another voter count.
    /// </summary>
    public GroupId Id => _driver.GroupId;

    /// <summary>The id that is derived from this node's options.</summary>
    internal GroupId ConfiguredId => _driver.Context.Definition.Id;

    /// <summary>The settings in force: those of the call that joined first.</summary>
    public GroupOptions Options => _instance.Options;

    /// <summary>The connections to other members.</summary>
    public GroupBonds Bonds => _driver.Bonds;

    /// <summary>Conditions to await.</summary>
    public GroupWhen When { get; }

    /// <summary>The leader, if one is known.</summary>
    public PeerId? Leader => Status.Leader;

    /// <summary>Whether this node leads.</summary>
    public bool IsLeader => Status.IsLeader;

    /// <summary>Whether this node leads, or follows a leader with a verified log.</summary>
    public bool IsOnline => Status.IsOnline;

    /// <summary>The last index that is committed and applied here.</summary>
    public LogIndex Committed => Status.Committed.Index;

    /// <summary>The last entry of this node's log.</summary>
    public LogCursor LogPosition => Status.Log;

    /// <summary>Whether the group still works on this node.</summary>
    public GroupState State => Status.State;

    /// <summary>
    /// What this process is now: with <see cref="Safety.Majority(int)"/> a voter only while it is in the last committed
    /// roster.
    /// </summary>
    public GroupRole Role => Status.IsVoter ? GroupRole.Voter : GroupRole.Learner;

    /// <summary><see cref="Safety.Majority(int)"/>: the last committed roster, ascending; otherwise empty.</summary>
    public IReadOnlyList<GroupMember> Voters => Status.Voters;

    /// <summary>Completes when the group has ended on this node; faults if it ended by a failure.</summary>
    public Task Completion => _driver.Completion;

    /// <summary>Cancelled when this node's leadership ends; cancelled already on a node that does not lead.</summary>
    public CancellationToken LeadershipToken => _driver.LeadershipToken;

    /// <summary>That of the machine, from which the group's id follows.</summary>
    internal UniqueId Signature => _instance.Machine.Signature;

    /// <inheritdoc cref="GroupEnding.Failure"/>
    internal Exception? Failure => _driver.Failure;

    /// <summary>Whether this node has been online in the group, now or before.</summary>
    internal bool HasBeenOnline => Status.Arrivals > 0;

    /// <inheritdoc cref="GroupReadiness.IsAwaitingReplicas"/>
    internal bool IsAwaitingReplicas => _instance.Readiness.IsAwaitingReplicas;

    /// <summary>The loop that owns the machine.</summary>
    internal GroupLoop Loop => _driver.Loop;

    /// <summary>Majority: this node votes from now on, though it joined as a learner.</summary>
    internal void BecomeVoter() => _driver.BecomeVoter();

    /// <summary>
    /// Executes a command that its caller has encoded, whatever the machine replies: completes when it is committed and applied here.
    /// </summary>
    /// <param name="command">The command, as an error carries it.</param>
    /// <param name="encoded">Its bytes, within the limits. The log keeps them; nobody copies or checks them again.</param>
    /// <param name="patience">How long it waits for a leader, and is submitted again when it is known to be lost.</param>
    /// <param name="cancellationToken">Stops the observation and the repetition, not the command.</param>
    internal ValueTask<LogIndex> ExecuteEncodedAsync(TCommand command, byte[] encoded, Patience patience, CancellationToken cancellationToken)
    {
        var call = Submit(new CommandCall([encoded], encoded.Length, SubmitMode.Execute, Scheduler), patience, cancellationToken);
        return Traced(call, FirstAsync(command, call, cancellationToken));
    }

    private protected TaskScheduler Scheduler => _groups.Context.Scheduler;

    private GroupStatus Status => _driver.Status.Current;

    /// <summary>Executes a command: completes when it is committed and applied here.</summary>
    /// <param name="command">The command.</param>
    /// <param name="cancellationToken">Stops the observation, not the command.</param>
    /// <returns>Its index in the log.</returns>
    /// <exception cref="GroupOfflineException{TCommand}">It was not executed, or it is not known whether.</exception>
    /// <exception cref="GroupTerminatedException">The group has ended.</exception>
    /// <exception cref="DatumEncodingException">It cannot be encoded.</exception>
    /// <exception cref="DatumTooLargeException">It is larger than
    /// <see cref="GroupOptions.MaxCommandBytes"/>.</exception>
    public ValueTask<LogIndex> ExecuteAsync(TCommand command, CancellationToken cancellationToken = default) =>
        ObserveFirstAsync(command, SubmitMode.Execute, cancellationToken);

    /// <summary>
    /// Executes commands that stay together: completes when the last one is committed and applied here.
    /// </summary>
    /// <param name="commands">At least one command.</param>
    /// <param name="cancellationToken">Stops the observation, not the commands.</param>
    /// <returns>Their indices.</returns>
    /// <exception cref="ArgumentException">There is no command.</exception>
    /// <inheritdoc cref="ExecuteAsync" path="/exception"/>
    public ValueTask<LogRange> ExecuteManyAsync(IEnumerable<TCommand> commands, CancellationToken cancellationToken = default) =>
        ObserveAsync(ToArray(commands), SubmitMode.Execute, cancellationToken);

    /// <summary>Feeds a command: completes when the leader has appended it. It may still be lost.</summary>
    /// <param name="command">The command.</param>
    /// <param name="cancellationToken">Stops the observation, not the command.</param>
    /// <returns>Its index in the log.</returns>
    /// <inheritdoc cref="ExecuteAsync" path="/exception"/>
    public ValueTask<LogIndex> FeedAsync(TCommand command, CancellationToken cancellationToken = default) =>
        ObserveFirstAsync(command, SubmitMode.Feed, cancellationToken);

    /// <summary>
    /// Feeds commands that stay together: completes when the leader has appended them. They may still be lost.
    /// </summary>
    /// <param name="commands">At least one command.</param>
    /// <param name="cancellationToken">Stops the observation, not the commands.</param>
    /// <returns>Their indices.</returns>
    /// <exception cref="ArgumentException">There is no command.</exception>
    /// <inheritdoc cref="ExecuteAsync" path="/exception"/>
    public ValueTask<LogRange> FeedManyAsync(IEnumerable<TCommand> commands, CancellationToken cancellationToken = default) =>
        ObserveAsync(ToArray(commands), SubmitMode.Feed, cancellationToken);

    /// <summary>Asks the state.</summary>
    /// <param name="query">The question.</param>
    /// <param name="consistency">Whose state answers.</param>
    /// <param name="cancellationToken">Stops the observation.</param>
    /// <returns>The answer and the position it reflects.</returns>
    /// <exception cref="GroupQueryOfflineException{TQuery}">
    /// No leader answered a strong query in time, or this node has not been online in the group.
    /// </exception>
    /// <exception cref="GroupDivergedException">This node's state cannot be trusted.</exception>
    /// <exception cref="GroupTerminatedException">The group has ended.</exception>
    /// <exception cref="DatumEncodingException">The query cannot be encoded.</exception>
    public ValueTask<QueryResultAt<TResult>> QueryAsync(
        TQuery query, Consistency consistency = Consistency.Weak, CancellationToken cancellationToken = default)
    {
        ThrowIfDisposed();
        if (consistency == Consistency.Weak)
        {
            if (!Options.AnswersBeforeOnline && IsAwaitingReplicas)
                return ValueTask.FromException<QueryResultAt<TResult>>(new GroupQueryOfflineException<TQuery>(Id, query, OfflineReason.NotYetOnline, MissingVoters));
            var machine = _instance.Machine;
            var local = new LocalQueryCall<TResult>(
                () => machine.Query(query),
                () => new GroupQueryOfflineException<TQuery>(Id, query, OfflineReason.NotYetOnline, MissingVoters),
                Scheduler);
            _driver.Calls.Add(local);
            return local.Result.WaitAsync(cancellationToken);
        }

        var bytes = new ArrayBufferWriter<byte>();
        CommandEncoder.Encode(_instance.Machine.Queries, query, bytes);
        var call = new StrongQueryCall(bytes.WrittenMemory, _groups.Context.Scheduler);
        _driver.Calls.Add(call);
        return AnswerAsync(query, call, cancellationToken);
    }

    /// <summary>Every time committed entries are taken back, from this call on. Ends when the group ends.</summary>
    /// <param name="cancellationToken">Ends the enumeration.</param>
    /// <returns>The divergences; can be enumerated once.</returns>
    public IAsyncEnumerable<Divergence<TCommand>> DivergencesAsync(CancellationToken cancellationToken = default) =>
        ReadDivergencesAsync(_driver.Divergences.Subscribe(), cancellationToken);

    /// <summary>Closes the handle. The last handle of this node leaves the group, usually within milliseconds.</summary>
    /// <remarks>
    /// Calls in flight complete first. A voter then waits until a standby has replaced it, for at most half of
    /// <see cref="NetworkOptions.ShutdownTimeout"/>.
    /// </remarks>
    /// <returns>A task for that.</returns>
    public async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        if (Interlocked.Exchange(ref _disposed, 1) == 0)
            await _groups.ReleaseAsync(_instance).ConfigureAwait(false);
    }

    private protected static TCommand[] ToArray(IEnumerable<TCommand> commands)
    {
        ArgumentNullException.ThrowIfNull(commands);
        TCommand[] array = [.. commands];
        return array.Length > 0 ? array : throw new ArgumentException("There is no command.", nameof(commands));
    }

    /// <summary>Encodes and queues, and only then becomes asynchronous.</summary>
    private ValueTask<LogRange> ObserveAsync(TCommand[] commands, SubmitMode mode, CancellationToken cancellationToken)
    {
        var call = Submit(commands, mode);
        return Traced(call, ObserveAsync(commands, call, cancellationToken));
    }

    private ValueTask<LogIndex> ObserveFirstAsync(TCommand command, SubmitMode mode, CancellationToken cancellationToken)
    {
        var call = Submit(new ReadOnlySpan<TCommand>(in command), mode);
        return Traced(call, FirstAsync(command, call, cancellationToken));
    }

    /// <summary>Ends the call's span with its result.</summary>
    private protected static ValueTask<T> Traced<T>(CommandCall call, ValueTask<T> result) => call.Trace?.ObserveAsync(result) ?? result;

    private protected CommandCall Submit(ReadOnlySpan<TCommand> commands, SubmitMode mode, UniqueId? id = null)
    {
        ThrowIfDisposed();
        var (encoded, total) = CommandEncoder.Encode(_instance.Machine.Commands, commands, Options, id);
        return Submit(CallOf(encoded, total, mode));
    }

    private protected TCall Submit<TCall>(TCall call, Patience patience, CancellationToken cancellationToken)
        where TCall : CommandCall
    {
        ThrowIfDisposed();
        call.WaitForLeader(patience, _groups.Context.Now, cancellationToken);
        return Submit(call);
    }

    private protected TCall Submit<TCall>(TCall call)
        where TCall : CommandCall
    {
        if (Tracing.IsOn)
        {
            call.Trace = CallTrace.Begin(
                call.Mode == SubmitMode.Execute ? "execute" : "feed",
                _driver.MachineType,
                _groups.Context.NetworkId,
                Id,
                call.CommandCount);
        }

        _driver.Calls.Add(call);
        return call;
    }

    /// <summary>What waits for the end of commands.</summary>
    private protected virtual CommandCall CallOf(ReadOnlyMemory<byte>[] encoded, long bytes, SubmitMode mode) =>
        new(encoded, bytes, mode, Scheduler);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LogIndex> FirstAsync(TCommand command, CommandCall call, CancellationToken cancellationToken)
    {
        var result = await call.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        return result is { IsDone: true, Assigned: { } range } ? range.Start : throw Failed([command], result);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LogRange> ObserveAsync(TCommand[] commands, CommandCall call, CancellationToken cancellationToken) =>
        ToRange(commands, await call.Result.WaitAsync(cancellationToken).ConfigureAwait(false));

    private LogRange ToRange(TCommand[] commands, in CommandCompletion result)
    {
        if (result is { IsDone: true, Assigned: { } range })
            return range;
        throw Failed(commands, result);
    }

    private protected GroupOfflineException<TCommand> Failed(TCommand[] commands, in CommandCompletion result)
    {
        var (outcome, reason) = result.Failure ?? new(OfflineOutcome.Unknown, OfflineReason.ReplyLost); // executed, without a reply
        return new(Id, commands, outcome, reason, result.Assigned, MissingVoters);
    }

    private async ValueTask<QueryResultAt<TResult>> AnswerAsync(
        TQuery query, StrongQueryCall call, CancellationToken cancellationToken)
    {
        var answer = await call.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        if (answer.Outcome == QueryOutcome.Failed)
            throw answer.Error ?? new InvalidOperationException("The query failed.");
        if (answer.Outcome != QueryOutcome.Answered)
            throw new GroupQueryOfflineException<TQuery>(
                Id, query, Leader is null ? OfflineReason.NoLeader : OfflineReason.QueryTimeout, MissingVoters);
        return _instance.Machine.Results.TryDecode(answer.Result.Span, out var result)
            ? new QueryResultAt<TResult>(result, answer.Position)
            : throw new MosaikDecodeException($"the answer is no {typeof(TResult).Name}", 0);
    }

    private async IAsyncEnumerable<Divergence<TCommand>> ReadDivergencesAsync(
        DivergenceHub<RaftDivergence>.Reader reader, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        try
        {
            while (await reader.NextAsync(cancellationToken).ConfigureAwait(false) is var (divergence, missed))
            {
                var lost = new List<TCommand>();
                foreach (var entry in divergence.Lost)
                {
                    if (_instance.Machine.TryDecode(entry.Bytes.Span, out _, out var command))
                        lost.Add(command);
                }

                yield return new Divergence<TCommand>(divergence.From, divergence.To, divergence.Leader, lost, missed);
            }
        }
        finally
        {
            _driver.Divergences.Unsubscribe(reader);
        }
    }

    [SuppressMessage("Maintainability", "CA1513", Justification = "that would name the types with their assemblies, and not the group")]
    private protected void ThrowIfDisposed()
    {
        if (Volatile.Read(ref _disposed) != 0)
            throw new ObjectDisposedException($"Group {Id:S}");
    }
}
