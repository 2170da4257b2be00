using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Groups;
using Mosaik.Postcard;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>
/// Copies the items of an old collection (the <i>source</i>) into a new one (the <i>target</i>), on the target's leader. Where possible, the
/// source is first <i>sealed</i> (made read-only).
/// <para>Progress is saved as a <see cref="MigrationRecord"/> in a register or a catalog. Each item becomes one command, and the record holds
/// the digest of all commands. If the leader fails after 300 items, and the next leader computes the same digest, that leader resumes with
/// item 301 (docs/protocol/migrations.md#copying).</para>
/// </summary>
/// <param name="target">This node's replica of the new collection.</param>
/// <param name="migration">The application's conversion of the items.</param>
/// <param name="origin">The source's seal and digest.</param>
internal sealed class MigrationCopier(MigrationTarget target, CollectionMigration migration, MigrationSource origin)
{
    private const int MaxBatchItems = 4096;
    private const int MaxBatchBytes = 1 << 20;

    /// <summary>Converts the source's items into commands for the target, and checks them with a dry run.</summary>
    /// <exception cref="MigrationFailedException">The conversion has failed.</exception>
    public List<byte[]> Convert(CollectionReader source)
    {
        try
        {
            return target.BuildCommands(migration.Convert(source));
        }
        catch (QuotaExceededException error)
        {
            throw new MigrationFailedException(
                "the copy would exceed a quota; see log event 5032, then raise the quota and restart, or roll back", error);
        }
        catch (Exception error) when (error is not (OutOfMemoryException or CollectionOfflineException or MigrationFailedException))
        {
            throw new MigrationFailedException(
                "the conversion has failed, and nothing was changed; see log event 5032, then correct the function or roll back", error);
        }
    }

    /// <summary>
    /// Makes one attempt to copy the source. Returns the number of items copied if this attempt completed the copy; otherwise, null.
    /// </summary>
    /// <exception cref="MigrationFailedException">The migration has failed, and retrying will not help.</exception>
    public async Task<int?> CopyAsync(CollectionReader source, IMigrationProgress progress, CancellationToken cancellationToken)
    {
        // 1. Check whether a copy is needed and possible.
        var term = target.Instance.Group.When.Status.Current.Core.Term;
        var storedRecord = await progress.GetAsync(cancellationToken).ConfigureAwait(false);
        var record = storedRecord.HasValue ? MigrationRecord.Parse(storedRecord.Value) : null;
        if (!await IsLeaderInTermAsync(term, cancellationToken).ConfigureAwait(false))
            return null;
        if (record is { IsComplete: true } && target.Instance.ContainsRevision(record.TargetRevision))
            return null; // the target already has the complete copy
        await source.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        var isSealed = origin.IsSealed; // read this first: if it is true, the state below is final
        var sourceState = source.State;
        if ((origin.FindConflict() ?? target.FindObstacle(origin)) is not null)
            return null; // the next step reports it
        var isResuming = record is { IsComplete: false };
        if (!isResuming && !target.CanReceiveCopy)
        {
            // The target is in use, so nothing may be copied. It may be a restored backup of a complete copy, though. That requires a sealed
            // source, which cannot have changed since. It also requires a high enough revision, because each copied item adds one.
            var isRestoredWithoutRecord = target.IsRestored && record is null && !target.ContainsRecord;
            var isCompleteCopy = isRestoredWithoutRecord && isSealed && target.Instance.ContainsRevision((ulong)Convert(source).Count);
            if (sourceState.Items.Count > 0 && !isCompleteCopy)
                ThrowUnlessMissingItemsAreAccepted();
            await CompleteWithoutCopyAsync(sourceState, isCompleteCopy, progress, storedRecord, cancellationToken).ConfigureAwait(false);
            return null;
        }

        if (!isSealed && MigrationSource.CanBeSealed(source))
            return null; // a later attempt copies the source when it has been sealed

        // 2. Convert the items.
        var commands = Convert(source);
        if (target.Instance.CustomStateMachine is IFeatureLevels<byte[]> levels && commands.Count > 0)
        {
            // The target's group must first enable the newest state machine feature that the commands use.
            var requiredLevel = commands.Max(command => levels.GetFeatureLevel(command, CommandCodec.Instance));
            await target.Instance.Group.ActivateFeatureLevelAsync(requiredLevel, cancellationToken).ConfigureAwait(false);
        }

        var digest = MigrationPlan.ComputeDigest(commands);
        var copiedDigest = record is { IsComplete: false } ? record.Digest : MigrationRecord.NoDigest;
        if (!source.State.HasSameItemsAs(sourceState))
            return null; // the source changed during the conversion

        // 3. Write this term to the record, which fences off earlier leaders: their next compare-exchange fails. Then check leadership
        // again, in case this node has just overwritten a later leader's record.
        var isTermSaved = await TrySaveRecordAsync(new MigrationRecord(IsComplete: false, term.Value, copiedDigest)).ConfigureAwait(false);
        if (!isTermSaved || !await IsLeaderInTermAsync(term, cancellationToken).ConfigureAwait(false))
            return null;

        // 4. Write the commands. Start from the beginning unless the target holds a partial copy of the same commands.
        if (copiedDigest != digest)
        {
            await ClearAsync(term, cancellationToken).ConfigureAwait(false);
            if (!await TrySaveRecordAsync(new MigrationRecord(IsComplete: false, term.Value, digest)).ConfigureAwait(false))
                return null;
        }

        await WriteRemainingCommandsAsync(commands, term, cancellationToken).ConfigureAwait(false);

        // 5. Mark the record as complete, unless the source has changed meanwhile. A complete record holds the digest of the source instead
        // of the commands, so that nodes can detect later writes to the source.
        var sourceDigest = origin.ComputeDigest(sourceState);
        var completedRecord = new MigrationRecord(IsComplete: true, term.Value, sourceDigest, sourceState.Revision, target.Instance.State.Revision)
        {
            KeepsSourceSealed = isSealed,
        };
        await source.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        if (!source.State.HasSameItemsAs(sourceState))
            return null;
        return await TrySaveRecordAsync(completedRecord).ConfigureAwait(false) ? commands.Count : null;

        async Task<bool> TrySaveRecordAsync(MigrationRecord next)
        {
            var expected = storedRecord;
            storedRecord = new Optional<string>(next.Encode());
            return await progress.TryCompareExchangeAsync(expected, next.Encode(), cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Marks the migration as complete when the target is already in use but the progress record has been lost.</summary>
    public async Task RecreateLostRecordAsync(CollectionReader source, IMigrationProgress progress, CancellationToken cancellationToken)
    {
        var storedRecord = await progress.GetAsync(cancellationToken).ConfigureAwait(false);
        if (storedRecord.HasValue && MigrationRecord.Parse(storedRecord.Value).IsComplete)
            return;
        await source.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        await CompleteWithoutCopyAsync(source.State, isCompleteCopy: false, progress, storedRecord, cancellationToken).ConfigureAwait(false);
    }

    // With IgnoreLateWrites, the operator accepts that a restored target lacks some of the source's items.
    private void ThrowUnlessMissingItemsAreAccepted()
    {
        if (target.IsRestored && target.Instance.Options.IgnoreLateWrites)
            return;
        throw new MigrationFailedException("both collections have items, and a migration needs an empty target; migrate to a new name, "
            + (target.IsRestored ? "or set IgnoreLateWrites to keep the restored collection as it is" : "or remove the declaration"));
    }

    /// <summary>
    /// Marks the migration as complete without changing the target. Unless <paramref name="isCompleteCopy"/> is true, any items in the source are
    /// later reported as writes that the target lacks.
    /// </summary>
    private async Task CompleteWithoutCopyAsync(
        CollectionState source, bool isCompleteCopy, IMigrationProgress progress, Optional<string> storedRecord, CancellationToken cancellationToken)
    {
        var digest = isCompleteCopy || source.Items.Count == 0 ? origin.ComputeDigest(source) : MigrationRecord.NoDigest;
        var record = new MigrationRecord(IsComplete: true, Term: 0, digest, source.Revision, target.Instance.State.Revision) { KeepsSourceSealed = isCompleteCopy };
        await progress.TryCompareExchangeAsync(storedRecord, record.Encode(), cancellationToken).ConfigureAwait(false);
    }

    private async Task<bool> IsLeaderInTermAsync(Term term, CancellationToken cancellationToken)
    {
        await target.Instance.ReadBarrier.WaitAsync(target.Instance.Options.WriteTimeout, cancellationToken).ConfigureAwait(false);
        return target.Instance.Group.When.Status.Current is { IsLeader: true } status && status.Core.Term == term;
    }

    private async Task ClearAsync(Term term, CancellationToken cancellationToken)
    {
        if (target.Count == 0)
            return;
        var encodeClear = target.Plan.EncodeClear ?? throw new MigrationFailedException(
            "the converted value has changed since it was written, and it can be written only once; migrate to a new name");
        await target.Instance.Group.ExecuteAsLeaderAsync([encodeClear(default(Unit))], term, cancellationToken).ConfigureAwait(false);
    }

    private async Task WriteRemainingCommandsAsync(List<byte[]> commands, Term term, CancellationToken cancellationToken)
    {
        // Each command adds one item, so the target's item count is the position at which to resume.
        for (var next = target.Count; next < commands.Count;)
        {
            var first = next++; // a batch has at least one command, however large
            var bytes = (long)commands[first].Length;
            while (next < commands.Count && next - first < MaxBatchItems && bytes + commands[next].Length <= MaxBatchBytes)
                bytes += commands[next++].Length;
            await target.Instance.Group.ExecuteAsLeaderAsync([.. commands.GetRange(first, next - first)], term, cancellationToken).ConfigureAwait(false);
        }

        if (target.Count != commands.Count)
            throw new MigrationFailedException("another program has written to the new collection during the copy; migrate to a new name");
    }
}
