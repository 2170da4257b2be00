using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>A call from the application that is queued for a Raft group's event loop. It is completed exactly once.</summary>
internal abstract class GroupCall
{
    public virtual int CommandCount => 0;

    public virtual long CommandBytes => 0;

    /// <summary>
    /// The call's state in the <see cref="CallRetrier"/>, or null if the call is not retried and fails when there is no leader. Set before
    /// the call is queued.
    /// </summary>
    public RetriedCall? Retry { get; protected set; }

    /// <summary>The format of the application's values in the call; null if it has none. Set before the call is queued.</summary>
    public DatumFormat? Format { get; set; }

    private bool HasFailedConversion { get; set; }

    /// <summary>
    /// Serializes the call again if its group has adopted another format. Such a call has reached no leader, because only a member without
    /// data changes its format. Returns false if the call has failed.
    /// </summary>
    public bool TryConvert(FormatSwitch? formats)
    {
        if (formats is null || Format is not { } from || from.IsPostcard == formats.Format.IsPostcard)
            return true;
        try
        {
            Convert(payload => formats.Convert(payload, isQuery: CommandCount == 0));
            Format = formats.Format;
            return true;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            HasFailedConversion = true;
            Fail(error);
            return false;
        }
    }

    /// <summary>Starts the call. Runs on the group's event loop.</summary>
    public abstract void Start(GroupDriver driver);

    public abstract void Fail(Exception error);

    /// <summary>Fails the call because the node did not come online (receive the group's state) in time.</summary>
    public virtual void FailWithTimeout() => throw new NotSupportedException("Only local queries wait for the node to come online.");

    protected virtual void Convert(Converter<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> convert) => throw new NotSupportedException("The call is not serialized.");

    /// <summary>The retry state of a call. Retries stop when the caller cancels the call.</summary>
    protected class CancelableRetry(
        GroupCall call, ReadOnlyMemory<byte>[] payload, TimeSpan now, RetrySettings settings, CancellationToken cancellationToken)
        : RetriedCall(call, payload, now, settings)
    {
        public override bool IsAbandoned => cancellationToken.IsCancellationRequested || ((GroupCall)Token).HasFailedConversion;
    }
}

/// <summary>
/// A call that submits commands. The call completes when the commands are applied or, with <see cref="SubmitMode.WaitForAppend"/>, as soon as they
/// are appended to the log.
/// </summary>
internal class CommandCall(ReadOnlyMemory<byte>[] commands, long bytes, SubmitMode mode, TaskScheduler scheduler) : GroupCall
{
    private ReadOnlyMemory<byte>[] _commands = commands;

    public override int CommandCount { get; } = commands.Length;

    public override long CommandBytes => bytes;

    public ReadOnlySpan<ReadOnlyMemory<byte>> Commands => _commands;

    public SubmitMode Mode => mode;

    /// <summary>If set, the commands are appended only while this node is the leader of that term, and are never forwarded.</summary>
    public Term? LeaderTerm { get; init; }

    /// <summary>The call's span, or null if tracing is off. It is set before the call is queued.</summary>
    public CallTrace? Trace { get; set; }

    public CommandResult Result { get; } = new(scheduler);

    /// <summary>Whether a retry was refused because the group may have evicted the deduplication id of an earlier attempt.</summary>
    public bool IdMayBeEvicted => Retry is DeduplicatedRetry { IdMayBeEvicted: true };

    /// <summary>
    /// Enables retries. If <paramref name="deduplicatedCall"/> is not null, retries stop once the group can no longer guarantee deduplication.
    /// </summary>
    public void EnableRetries(RetrySettings settings, TimeSpan now, DeduplicatedCall? deduplicatedCall, CancellationToken cancellationToken)
    {
        Format ??= settings.Format;
        if (settings.Timeout == TimeSpan.Zero)
            return;
        Retry = deduplicatedCall is null
            ? new CancelableRetry(this, _commands, now, settings, cancellationToken)
            : new DeduplicatedRetry(this, now, settings, deduplicatedCall, cancellationToken);
    }

    public override void Start(GroupDriver driver) => driver.Submit(this);

    /// <summary>Drops the commands of a call that will not be submitted again.</summary>
    public void ReleaseCommands()
    {
        _commands = [];
        Retry?.ReplacePayload([]);
    }

    public override void Fail(Exception error) => Result.TrySetException(error);

    protected override void Convert(Converter<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> convert)
    {
        _commands = Array.ConvertAll(_commands, convert);
        Retry?.ReplacePayload(_commands);
    }

    /// <summary>
    /// Retries a call that has a unique id. The group remembers recent ids, and applies each only once. A retry is therefore safe until the
    /// id is evicted, and needless once any attempt has a result.
    /// </summary>
    private sealed class DeduplicatedRetry(
        CommandCall call, TimeSpan now, RetrySettings settings, DeduplicatedCall deduplicatedCall, CancellationToken cancellationToken)
        : CancelableRetry(call, call._commands, now, settings, cancellationToken)
    {
        private int _evictionsBeforeSending;

        /// <summary>
        /// Whether this node has, since the first attempt, installed a snapshot that may include the command's effect but not its
        /// deduplication id.
        /// </summary>
        public bool IdMayBeEvicted => WasSent && deduplicatedCall.PossibleEvictionCount != _evictionsBeforeSending;

        public override bool IsAbandoned => base.IsAbandoned || deduplicatedCall.Result is not null || IdMayBeEvicted;

        public override void OnSubmitting()
        {
            if (!WasSent)
                _evictionsBeforeSending = deduplicatedCall.PossibleEvictionCount;
        }
    }
}

/// <summary>A call that executes commands and returns the state machine's replies.</summary>
internal sealed class ReplyCall<TReply>(ReadOnlyMemory<byte>[] commands, long bytes, TaskScheduler scheduler)
    : CommandCall(commands, bytes, SubmitMode.WaitForCommit, scheduler)
{
    /// <summary>One reply per command, set before <see cref="CommandCall.Result"/>. It is null if this node did not apply the commands.</summary>
    public TReply[]? Replies { get; set; }
}

/// <summary>
/// A strong query (leader read). The Raft core answers the query if this node is the leader, and otherwise forwards it to the leader.
/// </summary>
internal sealed class StrongQueryCall(ReadOnlyMemory<byte> query, TaskScheduler scheduler) : GroupCall
{
    public ReadOnlyMemory<byte> Query { get; private set; } = query;

    /// <summary>The part of the query that the release of the answering leader does not know, or null. Set before <see cref="Result"/>.</summary>
    public string? PartUnknownToLeader { get; set; }

    public CallResult<QueryCompletion> Result { get; } = new(scheduler);

    public void EnableRetries(RetrySettings settings, TimeSpan now, CancellationToken cancellationToken) =>
        Retry = new CancelableRetry(this, [Query], now, settings, cancellationToken);

    public override void Start(GroupDriver driver) => driver.SubmitQuery(this);

    public override void Fail(Exception error) => Result.TrySetException(error);

    protected override void Convert(Converter<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> convert)
    {
        Query = convert(Query);
        Retry?.ReplacePayload([Query]);
    }
}

/// <summary>A weak query, which is answered from this node's own state machine.</summary>
internal abstract class LocalQueryCall : GroupCall
{
    public sealed override void Start(GroupDriver driver) => driver.StartQuery(this);

    public abstract void Answer(GroupDriver driver);
}

/// <inheritdoc/>
internal sealed class LocalQueryCall<TResult>(Func<TResult> query, Func<Exception> createTimeoutError, TaskScheduler scheduler) : LocalQueryCall
{
    public Completion<QueryResultAt<TResult>> Result { get; } = new(scheduler);

    public override void FailWithTimeout() => Fail(createTimeoutError());

    public override void Answer(GroupDriver driver)
    {
        if (driver.DivergedAt is { } divergedAt) // the state includes entries that the leader lacks, and could not be rolled back
        {
            Fail(new GroupDivergedException(driver.GroupId, divergedAt));
            return;
        }

        try
        {
            Result.TrySetResult(new QueryResultAt<TResult>(query(), driver.Committed.Index));
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            Fail(error); // the state machine's exception goes to the caller
        }
    }

    public override void Fail(Exception error) => Result.TrySetException(error);
}
