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

    /// <summary>Whether the job has replaced an equal job of a failed attempt.</summary>
    public bool IsRepeat { get; set; }

    // The bytes of equal values may differ in their due time and trace context.
    public bool HasSamePayload(TrackedJob other) => Kind == other.Kind && (_content.Equals(other._content) || _bytes.AsSpan().SequenceEqual(other._bytes));
}

internal enum RetryDecision
{
    Save,

    /// <summary>Saves the jobs, but commits only if the retry enqueues equal jobs later.</summary>
    SaveUnconfirmed,

    Supersede,
    Discard,
    Refuse,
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

    /// <summary>The application's changes that were to be saved with the jobs.</summary>
    public required ChangeSet Changes { get; set; }

    /// <summary>Whether a transaction had no unsaved changes at the first job. The jobs then describe what the transaction has already written.</summary>
    public bool IsStandalone { get; init; }

    /// <summary>Whether the rows are in the transaction. They stay tracked after <c>SaveChanges(acceptAllChangesOnSuccess: false)</c>.</summary>
    public bool IsWritten { get; set; }

    public bool HasFailed { get; set; }

    public bool HasConflict { get; set; }

    public bool IsRolledBack { get; set; }

    /// <summary>Whether the jobs are left over from a failed save or a rollback.</summary>
    public bool IsLeftOver => HasFailed || IsRolledBack;

    /// <summary>Whether the transaction must not commit without the jobs. Other jobs share the fate of the changes that could not be saved.</summary>
    public bool IsRequired => Transaction is not null && !IsWritten && !IsRolledBack && (IsStandalone || !HasFailed);

    /// <summary>Whether a job in the given transaction may repeat this attempt. The retry of a transaction does not repeat the code before it.</summary>
    public bool MayBeRepeatedIn(object? transaction) => Transaction is not null || transaction is null;

    /// <summary>Decides what a save does with the left-over jobs of one kind.</summary>
    /// <param name="current">The changes that are about to be saved.</param>
    /// <param name="hasNewJobs">Whether later jobs of that kind have other payloads. A retry may have recomputed a payload.</param>
    /// <param name="strategy">The execution strategy that runs the current transaction, or null.</param>
    /// <param name="hasCaughtUp">Whether the current transaction has as many jobs of that kind as this attempt's transaction had.</param>
    public RetryDecision Decide(ChangeSet current, bool hasNewJobs, object? strategy, bool hasCaughtUp)
    {
        var isRetried = IsRolledBack && Strategy is not null && Strategy == strategy;
        if (isRetried && (IsStandalone || hasCaughtUp))
            return RetryDecision.Supersede;
        return (IsRolledBack && Changes.Count == 0 ? ChangeOutcome.Abandoned : Changes.CompareWith(current)) switch
        {
            // The jobs may describe either the writes that were rolled back or the changes that followed them.
            ChangeOutcome.Repeated or ChangeOutcome.Upserted when IsRolledBack && IsStandalone => RetryDecision.Refuse,
            ChangeOutcome.Repeated or ChangeOutcome.Upserted when !hasNewJobs => RetryDecision.Save,
            ChangeOutcome.Repeated when isRetried => RetryDecision.SaveUnconfirmed,

            // The application has continued with its next item, and this save includes both items.
            ChangeOutcome.Repeated when !IsRolledBack && !HasConflict && (Changes.Count == 0 || current.Count > Changes.Count) => RetryDecision.Save,
            ChangeOutcome.Repeated or ChangeOutcome.PartlyAbandoned => RetryDecision.Refuse,
            _ when IsRequired => RetryDecision.Refuse,
            ChangeOutcome.Replaced when !hasNewJobs => RetryDecision.Refuse,
            _ => RetryDecision.Discard,
        };
    }
}
