using Microsoft.EntityFrameworkCore.ChangeTracking;
using Mosaik.Jobs;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>An outbox row in a change tracker. Jobs of the same kind have the same queue and payload type.</summary>
internal sealed class TrackedJob(EntityEntry entry, object queue, object? value, JobOptions? options, byte[] bytes)
{
    private readonly (object? Value, string? Id, string? Key, string? Type) _content = (value, options?.Id, options?.Key, options?.Type);
    private readonly byte[] _bytes = bytes;

    public EntityEntry Entry => entry;

    public (object Queue, Type? Type) Kind { get; } = (queue, value?.GetType());

    // The bytes of equal values may differ in their due time and trace context.
    public bool HasSamePayload(TrackedJob other) => Kind == other.Kind && (_content.Equals(other._content) || _bytes.AsSpan().SequenceEqual(other._bytes));
}

/// <summary>What a save does with a job that a failed save or a rollback has left in the change tracker.</summary>
internal enum RetryDecision
{
    Save,

    /// <summary>Only the application knows whether the job should run, so the save throws.</summary>
    Unknown,

    /// <summary>An execution strategy repeats the code that has enqueued the job.</summary>
    Supersede,

    Discard,
}

/// <summary>The jobs that were enqueued since the previous save or transaction boundary, and the rules for what becomes of them.</summary>
internal sealed class JobAttempt
{
    public List<TrackedJob> Jobs { get; } = [];

    /// <summary>The EF Core transaction or the <see cref="ScopeGuard"/> in which the jobs were enqueued, or null.</summary>
    public object? Transaction { get; set; }

    /// <summary>The execution strategy that ran the attempt, or null.</summary>
    public object? Strategy { get; init; }

    /// <summary>How many jobs of each kind the attempt's transaction has enqueued, including saved jobs.</summary>
    public required IReadOnlyDictionary<(object Queue, Type? Type), int> TransactionJobCounts { get; init; }

    /// <summary>The execution strategy in which the last save of the jobs has failed, or null.</summary>
    public object? FailedStrategy { get; set; }

    /// <summary>Whether the jobs belong only to their transaction: they followed no tracked change, and no save has included them.</summary>
    public bool EndsWithTransaction { get; set; }

    /// <summary>Whether a transaction had no unsaved changes at the first job. The jobs then describe what the transaction has already written.</summary>
    public bool IsStandalone { get; init; }

    /// <summary>Whether the jobs followed no unsaved change outside a transaction, and no save has started since. Their changes are already committed.</summary>
    public bool FollowsCommit { get; set; }

    /// <summary>Whether the rows are in the transaction. They stay tracked after <c>SaveChanges(acceptAllChangesOnSuccess: false)</c>.</summary>
    public bool IsWritten { get; set; }

    public bool HasFailed { get; set; }

    public bool IsRolledBack { get; set; }

    /// <summary>Whether the jobs are left over from a failed save or a rollback.</summary>
    public bool IsLeftOver => HasFailed || IsRolledBack;

    /// <summary>Whether the transaction must not commit without the jobs. Other jobs share the fate of the changes that could not be saved.</summary>
    public bool IsRequired => Transaction is not null && !IsWritten && !IsRolledBack && (IsStandalone || !HasFailed);

    /// <summary>Whether a job in the given transaction may repeat this attempt. The retry of a transaction does not repeat the code before it.</summary>
    public bool MayBeRepeatedIn(object? transaction) => Transaction is not null || transaction is null;

    /// <summary>Whether the given execution strategy has run this attempt, and therefore runs its <c>Enqueue</c> calls again.</summary>
    public bool IsRepeatedBy(object? strategy) => Strategy is not null && Strategy == strategy;

    /// <summary>Decides what a save does with the left-over jobs of one kind.</summary>
    /// <param name="strategy">The execution strategy that runs the save, or null.</param>
    /// <param name="transaction">The transaction of the save, or null.</param>
    /// <param name="hasCaughtUp">Whether that transaction has as many jobs of the kind as this attempt's transaction had.</param>
    public RetryDecision Decide(object? strategy, object? transaction, bool hasCaughtUp)
    {
        var isInNewTransaction = IsRolledBack && transaction is not null && transaction != Transaction;
        if (isInNewTransaction && IsRepeatedBy(strategy) && (IsStandalone || hasCaughtUp))
            return RetryDecision.Supersede;
        if (IsRolledBack && EndsWithTransaction)
            return RetryDecision.Discard;

        // The jobs are older than the strategy's delegate, which only saves them again.
        return strategy is not null && strategy == FailedStrategy && strategy != Strategy ? RetryDecision.Save : RetryDecision.Unknown;
    }
}
