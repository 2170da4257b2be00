using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Diagnostics;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups;

/// <summary>
/// A handle to a Raft group that this node has joined. The group elects a leader and replicates commands to all members
/// in the same order; queries read the resulting state.
/// </summary>
/// <remarks>
/// <para>
/// A command is serialized and queued before the method returns, and serialization errors are thrown synchronously.
/// A call whose token is already canceled has no effect. A later cancellation stops the wait, but the command may still be executed.
/// </para>
/// <para>
/// Calls from all handles on one node keep their order while leadership is stable. Whether an acknowledged command can
/// be lost depends on <see cref="ReplicationOptions.Safety"/>.
/// </para>
/// <para>Handles are thread-safe and lightweight. The node leaves the group when its last handle is disposed.</para>
/// </remarks>
/// <typeparam name="TCommand">The type of the commands that change the state.</typeparam>
/// <typeparam name="TQuery">The type of the queries.</typeparam>
/// <typeparam name="TResult">The type of the query results.</typeparam>
public partial class Group<TCommand, TQuery, TResult> : IAsyncDisposable, IDisposable
{
    // Each command or query becomes a call object in the driver's CallQueue. The driver runs the group's event loop, which passes the call
    // to Raft and completes its Result. The Await...Async methods turn that result into a return value or an exception.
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
    /// Gets the id of the group, which is derived from its configuration. The id can change before the group is first online: if the group
    /// already exists with a different voter count, or in another format than the default, this node joins the existing group.
    /// </summary>
    public GroupId Id => _driver.GroupId;

    /// <summary>The name and configuration with which the application opened the group.</summary>
    internal Protocol.Definitions.GroupDefinition Definition => _driver.Context.Definition;

    /// <summary>Answers the node's readiness probe for this group.</summary>
    internal GroupReadiness Readiness => _instance.Readiness;

    /// <summary>Gets the options in effect. They come from the first <c>Join</c> call for this group on this node.</summary>
    public GroupOptions Options => _instance.Options;

    /// <summary>Gets the connections (bonds) to the other members.</summary>
    public GroupBonds Bonds => _driver.Bonds;

    /// <summary>Gets awaitable conditions of the group, such as <c>When.Online()</c>.</summary>
    public GroupWhen When { get; }

    /// <summary>Gets the id of the current leader, or null if no leader is known.</summary>
    public PeerId? Leader => Status.Leader;

    /// <summary>Gets whether this node is the leader.</summary>
    public bool IsLeader => Status.IsLeader;

    /// <summary>
    /// Gets whether this node is the leader, or follows a leader and has verified its log against the leader's.
    /// </summary>
    public bool IsOnline => Status.IsOnline;

    /// <summary>Gets the highest log index that is committed and applied on this node.</summary>
    public LogIndex Committed => Status.Committed.Index;

    /// <summary>Gets the position of the last entry in this node's log.</summary>
    public LogCursor LogPosition => Status.LogPosition;

    /// <summary>Gets whether the group is running, has diverged (its local state is invalid) or has stopped on this node.</summary>
    public GroupState State => Status.State;

    /// <summary>
    /// Gets this node's current role. With <see cref="Safety.Majority(int)"/>, the node is a voter only while it is in
    /// the last committed voter set.
    /// </summary>
    public GroupRole Role => Status.IsVoter ? GroupRole.Voter : GroupRole.Learner;

    /// <summary>
    /// Gets the last committed voter set in ascending order. It is empty with <see cref="Safety.Available"/>.
    /// </summary>
    public IReadOnlyList<GroupMember> Voters => Status.Voters;

    /// <summary>
    /// Gets a task that completes when the group stops on this node, and faults if an error stopped it.
    /// </summary>
    public Task Completion => _driver.Completion.SharedTask;

    /// <summary>Returns a task like <see cref="Completion"/> for one awaiter, which therefore resumes on the node's scheduler.</summary>
    internal Task WaitUntilStoppedAsync() => _driver.Completion.WaitAsync().AsTask();

    /// <summary>
    /// Gets a token that is canceled when this node loses leadership. It is already canceled if this node is not the
    /// leader.
    /// </summary>
    public CancellationToken LeadershipToken => _driver.LeadershipToken;

    /// <summary>The reason to report for a strong query that was not answered.</summary>
    internal OfflineReason QueryFailureReason =>
        UnavailabilityText.GetRootReason(Leader is null ? OfflineReason.NoLeader : OfflineReason.QueryTimeout, Status.Core);

    /// <inheritdoc cref="GroupShutdown.Failure"/>
    internal Exception? Failure => _driver.Failure;

    internal bool HasBeenOnline => Status.OnlineTransitionCount > 0;

    /// <summary>
    /// Gets whether the group cannot bootstrap yet because too few replicas have opened it. This happens, for example, during the rollout
    /// of the first release that uses the group. In this state no leader can be elected, so calls cannot succeed.
    /// </summary>
    public bool IsAwaitingReplicas => _instance.Readiness.IsAwaitingReplicas;

    /// <summary>The loop that owns the state machine.</summary>
    internal GroupLoop Loop => _driver.Loop;

    /// <inheritdoc cref="GroupContext.TimeoutsStartAt"/>
    internal TimeSpan TimeoutsStartAt => _driver.Context.TimeoutsStartAt;

    internal GroupsContext NodeContext => _groups.Context;

    internal IGroupQuota QuotaPort => _driver.QuotaPort;

    /// <summary>Promotes this node from learner to voter, in a group with a quorum.</summary>
    internal void BecomeVoter() => _driver.BecomeVoter();

    /// <summary>
    /// Executes an already encoded command and ignores the reply. The task completes when the command is committed and applied on this
    /// node.
    /// </summary>
    /// <param name="command">The command, for use in exceptions.</param>
    /// <param name="encoded">
    /// The encoded command, which must be within the size limits. The log keeps the array without copying or validating it.
    /// </param>
    /// <param name="retry">How long to wait for a leader, and when to resubmit the command.</param>
    /// <param name="cancellationToken">Cancels the wait and further retries. The command may still be executed.</param>
    internal ValueTask<LogIndex> ExecuteEncodedAsync(TCommand command, ReadOnlyMemory<byte> encoded, RetrySettings retry, CancellationToken cancellationToken)
    {
        var call = Submit(new CommandCall([encoded], encoded.Length, SubmitMode.WaitForCommit, Scheduler), retry, cancellationToken);
        return WithTracing(call, AwaitIndexAsync(command, call, cancellationToken));
    }

    /// <summary>
    /// Executes an encoded command, and retries it only until this handle is disposed. <paramref name="encoded"/> must already include any
    /// header, such as the placeholder for the leader's timestamp.
    /// </summary>
    internal ValueTask<LogIndex> ExecuteEncodedWhileOpenAsync(TCommand command, byte[] encoded, CallOptions options)
    {
        ThrowIfDisposed();
        var call = new CommandCall([encoded], encoded.Length, SubmitMode.WaitForCommit, Scheduler);
        if (options.Timeout != TimeSpan.Zero)
            call.EnableRetries(RetrySettings.FromOptions(options), _groups.Context.Now, deduplicatedCall: null, CancellationToken.None);
        call.Retry?.GetRetryBlocker = CreateRetryBlockerCheck(commands: []); // runs before each retry; here it checks only for disposal
        Submit(call, CancellationToken.None);
        return WithTracing(call, AwaitIndexAsync(command, call, CancellationToken.None));
    }

    private protected TaskScheduler Scheduler => _groups.Context.Scheduler;

    private GroupStatus Status => _driver.Status.Current;

    /// <summary>
    /// Executes a command. The task completes when the command is committed and applied on this node.
    /// </summary>
    /// <param name="command">The command.</param>
    /// <param name="cancellationToken">Cancels the wait. The command may still be executed.</param>
    /// <returns>The log index of the command.</returns>
    /// <exception cref="GroupOfflineException{TCommand}">
    /// The command was not executed, or its outcome is unknown.
    /// </exception>
    /// <exception cref="GroupTerminatedException">The group has stopped on this node.</exception>
    /// <exception cref="DatumEncodingException">The command cannot be serialized.</exception>
    /// <exception cref="DatumTooLargeException">
    /// The serialized command exceeds <see cref="GroupOptions.MaxCommandBytes"/>.
    /// </exception>
    /// <exception cref="QuotaExceededException">The commands that are already waiting have used up the node's memory.</exception>
    public ValueTask<LogIndex> ExecuteAsync(TCommand command, CancellationToken cancellationToken = default) =>
        SubmitSingleAsync(command, SubmitMode.WaitForCommit, retry: default, cancellationToken);

    /// <summary>
    /// Executes commands as one contiguous batch. The task completes when the last command is committed and applied on
    /// this node.
    /// </summary>
    /// <param name="commands">The commands. There must be at least one.</param>
    /// <param name="cancellationToken">Cancels the wait. The commands may still be executed.</param>
    /// <returns>The log indices of the commands.</returns>
    /// <exception cref="ArgumentException"><paramref name="commands"/> is empty.</exception>
    /// <inheritdoc cref="ExecuteAsync(TCommand, CancellationToken)" path="/exception"/>
    public ValueTask<LogRange> ExecuteManyAsync(IEnumerable<TCommand> commands, CancellationToken cancellationToken = default) =>
        AwaitRangeAsync(ToNonEmptyArray(commands), SubmitMode.WaitForCommit, retry: default, cancellationToken);

    /// <summary>
    /// Submits a command without waiting for the commit. The task completes when the leader has appended the command to
    /// its log, so the command can still be lost.
    /// </summary>
    /// <param name="command">The command.</param>
    /// <param name="cancellationToken">Cancels the wait. The command may still be executed.</param>
    /// <returns>The log index of the command.</returns>
    /// <inheritdoc cref="ExecuteAsync(TCommand, CancellationToken)" path="/exception"/>
    public ValueTask<LogIndex> FeedAsync(TCommand command, CancellationToken cancellationToken = default) =>
        SubmitSingleAsync(command, SubmitMode.WaitForAppend, retry: default, cancellationToken);

    /// <summary>
    /// Submits commands as one contiguous batch without waiting for the commit. The task completes when the leader has
    /// appended them to its log, so they can still be lost.
    /// </summary>
    /// <param name="commands">The commands. There must be at least one.</param>
    /// <param name="cancellationToken">Cancels the wait. The commands may still be executed.</param>
    /// <returns>The log indices of the commands.</returns>
    /// <exception cref="ArgumentException"><paramref name="commands"/> is empty.</exception>
    /// <inheritdoc cref="ExecuteAsync(TCommand, CancellationToken)" path="/exception"/>
    public ValueTask<LogRange> FeedManyAsync(IEnumerable<TCommand> commands, CancellationToken cancellationToken = default) =>
        AwaitRangeAsync(ToNonEmptyArray(commands), SubmitMode.WaitForAppend, retry: default, cancellationToken);

    /// <summary>Runs a query against the group's state.</summary>
    /// <param name="query">The query.</param>
    /// <param name="consistency">
    /// Whether to read the local state, which may be stale (the default), or the leader's.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The result and the log position that it reflects.</returns>
    /// <exception cref="GroupQueryOfflineException{TQuery}">
    /// No leader answered a strong query in time, or this node has not been online in the group yet.
    /// </exception>
    /// <exception cref="GroupDivergedException">
    /// This node has diverged from the group, so its state is invalid.
    /// </exception>
    /// <exception cref="GroupTerminatedException">The group has stopped on this node.</exception>
    /// <exception cref="DatumEncodingException">The query cannot be serialized.</exception>
    public ValueTask<QueryResultAt<TResult>> QueryAsync(
        TQuery query, Consistency consistency = Consistency.Weak, CancellationToken cancellationToken = default)
    {
        ThrowIfDisposed();
        if (consistency == Consistency.Weak)
        {
            // A local query normally waits until this node is online. Fail it now if the group cannot even elect a leader.
            if (!Options.AnswersBeforeOnline && IsAwaitingReplicas)
                return ValueTask.FromException<QueryResultAt<TResult>>(CreateNotYetOnlineError(query));
            var machine = _instance.Machine;
            var localQuery = new LocalQueryCall<TResult>(() => machine.Query(query), () => CreateNotYetOnlineError(query), Scheduler);
            _driver.CallQueue.Add(localQuery);
            return localQuery.Result.WaitAsync(cancellationToken);
        }

        return QueryLeaderAsync(query, retry: null, cancellationToken);
    }

    /// <summary>
    /// Reports each rollback of committed entries that occurs after this call. The sequence ends when the group stops
    /// on this node.
    /// </summary>
    /// <param name="cancellationToken">Cancels the enumeration.</param>
    /// <returns>The rollbacks. The sequence can be enumerated only once.</returns>
    public IAsyncEnumerable<Divergence<TCommand>> DivergencesAsync(CancellationToken cancellationToken = default) =>
        _driver.Divergences.ReadAsync(DecodeDivergence, cancellationToken);

    /// <summary>
    /// Closes the handle. Disposing the node's last handle leaves the group, usually within milliseconds.
    /// </summary>
    /// <remarks>
    /// In-flight calls complete first. If this node is a voter, it then waits for a non-voting member to replace it, for at most half of
    /// <see cref="NetworkOptions.ShutdownTimeout"/>. The method does not wait for a state machine that has been blocked for 5 s.
    /// </remarks>
    /// <returns>A task that completes when the handle is closed and, for the last handle, the group is left.</returns>
    public async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        if (Interlocked.Exchange(ref _disposed, 1) == 0)
            await _groups.ReleaseAsync(_instance).ConfigureAwait(false);
    }

    /// <summary>Blocks on <see cref="DisposeAsync"/>, for service providers that are disposed synchronously.</summary>
    void IDisposable.Dispose()
    {
        GC.SuppressFinalize(this);
        NodeWork.Block(() => DisposeAsync().AsTask());
    }

    private protected static TCommand[] ToNonEmptyArray(IEnumerable<TCommand> commands)
    {
        ArgumentNullException.ThrowIfNull(commands);
        TCommand[] array = [.. commands];
        return array.Length > 0 ? array : throw new ArgumentException("At least one command is required.", nameof(commands));
    }

    /// <summary>Submits a batch and awaits its log indices. The default <paramref name="retry"/> means no retries.</summary>
    private ValueTask<LogRange> AwaitRangeAsync(TCommand[] commands, SubmitMode mode, RetrySettings retry, CancellationToken cancellationToken)
    {
        var call = Submit(commands, mode, retry, deduplicatedCall: null, cancellationToken);
        return WithTracing(call, AwaitRangeAsync(commands, call, cancellationToken));
    }

    private ValueTask<LogIndex> SubmitSingleAsync(TCommand command, SubmitMode mode, RetrySettings retry, CancellationToken cancellationToken)
    {
        var call = Submit(new ReadOnlySpan<TCommand>(in command), mode, retry, deduplicatedCall: null, cancellationToken);
        return WithTracing(call, AwaitIndexAsync(command, call, cancellationToken));
    }

    /// <summary>Wraps the result so that the call's tracing span, if any, is closed when the call completes.</summary>
    private protected static ValueTask<T> WithTracing<T>(CommandCall call, ValueTask<T> result) => call.Trace?.ObserveAsync(result) ?? result;

    /// <summary>Encodes the commands and queues a new call. <paramref name="deduplicatedCall"/> adds an id for detecting duplicates.</summary>
    private protected CommandCall Submit(
        ReadOnlySpan<TCommand> commands, SubmitMode mode, RetrySettings retry = default, DeduplicatedCall? deduplicatedCall = null,
        CancellationToken cancellationToken = default)
    {
        ThrowIfDisposed();
        var codecs = _instance.Machine.Codecs;
        var outbox = _instance.Machine.Outbox;
        var (encoded, totalBytes) = CommandEncoder.Encode(codecs.Command, commands, Options, deduplicatedCall?.Id, outbox?.CreateHeader());
        var call = CreateCall(encoded, totalBytes, mode);
        call.Format = GetCallFormat(codecs);
        if (retry.Timeout != TimeSpan.Zero)
            call.EnableRetries(retry, _groups.Context.Now, deduplicatedCall, cancellationToken);

        // During a rolling upgrade, a member with an older release may be unable to decode the commands. Check now and before each retry.
        call.Retry?.GetRetryBlocker = CreateRetryBlockerCheck(commands.ToArray());
        Exception? backlogError = _driver.CallQueue.BacklogBytes is > 0 and var backlogBytes ? QuotaPort.CheckBacklog(backlogBytes) : null;
        if ((backlogError ?? outbox?.CheckQuota(totalBytes) ?? (Exception?)GetUpgradePendingError(commands)) is not { } error)
        {
            // The commands of a built-in data type that come this way are its own, such as acknowledgements and lease renewals.
            return _driver.IsBuiltInMachine ? Submit(call, cancellationToken) : SubmitOrShed(call, cancellationToken);
        }

        call.Fail(error);
        return call;
    }

    /// <summary>Queues an existing call with retries enabled.</summary>
    private protected TCall Submit<TCall>(TCall call, RetrySettings retry, CancellationToken cancellationToken)
        where TCall : CommandCall
    {
        ThrowIfDisposed();
        call.EnableRetries(retry, _groups.Context.Now, deduplicatedCall: null, cancellationToken);
        return SubmitOrShed(call, cancellationToken);
    }

    /// <summary>Starts the call's tracing span and queues the call for the driver. The caller must await the result with the same token.</summary>
    private protected TCall Submit<TCall>(TCall call, CancellationToken cancellationToken)
        where TCall : CommandCall
    {
        if (Tracing.IsEnabled && Options.IsTraced)
        {
            var operation = call.Mode == SubmitMode.WaitForCommit ? "execute" : "feed";
            call.Trace = CallTrace.Start(operation, _driver.MachineType, _groups.Context.NetworkId, Id, call.CommandCount);
        }

        if (!cancellationToken.IsCancellationRequested) // otherwise the wait for the result is canceled immediately
            _driver.CallQueue.Add(call);
        return call;
    }

    private protected virtual CommandCall CreateCall(ReadOnlyMemory<byte>[] encoded, long bytes, SubmitMode mode) =>
        new(encoded, bytes, mode, Scheduler);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LogIndex> AwaitIndexAsync(TCommand command, CommandCall call, CancellationToken cancellationToken)
    {
        var result = await call.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        return result is { IsSuccess: true, AssignedRange: { } range } ? CallerWrites.OnWritten(range.Start) : throw CreateOfflineException([command], result);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LogRange> AwaitRangeAsync(TCommand[] commands, CommandCall call, CancellationToken cancellationToken)
    {
        var result = await call.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        return result is { IsSuccess: true, AssignedRange: { } range } ? CallerWrites.OnWritten(range) : throw CreateOfflineException(commands, result);
    }

    // A collection encodes its values itself, so the format of its commands says nothing about them.
    private DatumFormat? GetCallFormat(MachineCodecs<TCommand, TQuery, TResult> codecs) => _instance.Machine.BuiltIn is null ? codecs.Format : null;

    private GroupQueryOfflineException<TQuery> CreateNotYetOnlineError(TQuery query) => new(Id, query, OfflineReason.NotYetOnline, MissingVoters);

    private protected GroupOfflineException<TCommand> CreateOfflineException(TCommand[] commands, in CommandCompletion result)
    {
        // Failure is null if the commands were executed but this node does not have their replies.
        var (outcome, reason) = result.Failure ?? new(OfflineOutcome.Unknown, OfflineReason.ReplyLost);
        if (reason == OfflineReason.NoLeader && _driver.Context.Migrator?.IsPending(Status.Core) == true)
            reason = OfflineReason.MigrationPending;
        var upgradeDetail = reason == OfflineReason.UpgradePending ? GetUpgradePendingError(commands)?.Detail : null; // a retry was held back
        if (reason == OfflineReason.UpgradePending && Status.Core.ActiveLevel < _instance.Machine.Outbox?.Level)
            upgradeDetail ??= "the state machine enqueues jobs, so the release of every member must implement IJobPublisher with the same WorkQueues";
        return new(Id, commands, outcome, UnavailabilityText.GetRootReason(reason, Status.Core), result.AssignedRange, upgradeDetail ?? MissingVoters);
    }

    private ValueTask<QueryResultAt<TResult>> QueryLeaderAsync(TQuery query, RetrySettings? retry, CancellationToken cancellationToken)
    {
        if (GetQueryConflictError() is { } conflict) // the leader's serialized types are incompatible
            return ValueTask.FromException<QueryResultAt<TResult>>(conflict);
        var (buffer, codecs) = (new LimitedBuffer(), _instance.Machine.Codecs);
        CommandEncoder.Encode(codecs.Query, query, buffer);
        var call = new StrongQueryCall(buffer.Bytes.WrittenMemory, _groups.Context.Scheduler) { Format = GetCallFormat(codecs) };
        if (retry is { } settings)
            call.EnableRetries(settings, _groups.Context.Now, cancellationToken);
        _driver.CallQueue.Add(call);
        return AwaitQueryResultAsync(query, call, retry?.Timeout ?? TimeSpan.Zero, cancellationToken);
    }

    private async ValueTask<QueryResultAt<TResult>> AwaitQueryResultAsync(
        TQuery query, StrongQueryCall call, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var response = await call.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        if (GetQueryConflictError() is { } conflict)
            throw conflict; // a leader with incompatible types took over during the call
        if (response.Outcome == QueryOutcome.Failed)
            throw response.Error ?? new InvalidOperationException("The query failed.");
        if (response.Outcome is not (QueryOutcome.Answered or QueryOutcome.Declined))
            throw new GroupQueryOfflineException<TQuery>(Id, query, QueryFailureReason, MissingVoters);
        if ((call.PartUnknownToLeader ?? (response.Outcome == QueryOutcome.Declined ? "how to answer it" : null)) is { } part)
            return await QueryAfterBarrierAsync(query, response.Position, part, timeout, cancellationToken).ConfigureAwait(false);
        return _instance.Machine.ResultCodec.TryDecode(response.Result.Span, out var result)
            ? new QueryResultAt<TResult>(result, response.Position)
            : throw new MosaikDecodeException($"the query result is not a valid {typeof(TResult).GetDisplayName()}", 0);
    }

    private Divergence<TCommand> DecodeDivergence(RaftDivergence divergence, long missedCount)
    {
        var lostCommands = new List<TCommand>();
        foreach (var entry in divergence.RolledBackEntries)
        {
            if (_instance.Machine.TryDecode(entry.Bytes.Span, out _, out var command))
                lostCommands.Add(command);
        }

        return new Divergence<TCommand>(divergence.From, divergence.To, divergence.Leader, lostCommands, missedCount);
    }

    [SuppressMessage("Maintainability", "CA1513", Justification = "that would name the types with their assemblies, and not the group")]
    private protected void ThrowIfDisposed()
    {
        if (Volatile.Read(ref _disposed) != 0)
            throw new ObjectDisposedException($"Group {Id:S}");
    }

    /// <summary>
    /// Gets whether, as far as this node knows, all <see cref="Voters"/> persist entries before acknowledging them. If
    /// so, no acknowledged write is lost even when all voters stop. This is always false with
    /// <see cref="Safety.Available"/>.
    /// </summary>
    public bool IsDurable => Status.Core.AreAllVotersDurable;

    /// <summary>
    /// Gets a diagnostic message (not a list of members) that explains why the group has no quorum, such as "1 of 3 voters are reachable,
    /// 2 are needed". In any safety mode, the message also explains why this node is suspended from the group, for example because of a
    /// configuration conflict. Otherwise the value is null. <see cref="Safety.Available"/> never lacks a quorum.
    /// </summary>
    public string? MissingVoters => UnavailabilityText.Describe(Status.Core);

    /// <summary>
    /// Gets whether this node has come online and finished joining. With <see cref="Safety.Majority(int)"/>, joining is finished when the
    /// node has taken over the voter position of the process that it replaces, or is not needed as a voter. The value then stays true
    /// regardless of other members, which makes it suitable for a readiness check. A rolling restart that stops the next node before this
    /// value is true can lose the quorum.
    /// </summary>
    public bool HasSettled => Status.HasSettled;
}
