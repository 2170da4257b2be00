using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Groups;
using Mosaik.Postcard;
using Mosaik.Quotas.Driver;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>
/// Copies the items of an old collection (the <i>source</i>) into a new one (the <i>target</i>), on the target's leader. Where possible, the
/// source is first <i>sealed</i> (made read-only).
/// <para>Progress is saved as a <see cref="MigrationRecord"/> in a replicated register. Each item becomes one command, and the record holds
/// the digest of all commands. If the leader fails after 300 items, and the next leader computes the same digest, that leader resumes with
/// item 301 (docs/protocol/migrations.md#copying).</para>
/// </summary>
/// <param name="target">This node's replica of the new collection.</param>
/// <param name="migration">The application's conversion of the items.</param>
/// <param name="plan">Encodes the converted items as commands for the target.</param>
/// <param name="createScratchReplica">
/// Creates a temporary collection for a dry run. The returned function applies one command to it and returns its item count.
/// </param>
internal sealed class MigrationCopier(
    CollectionInstance target, CollectionMigration migration, MigrationPlan plan, Func<Func<byte[], int>> createScratchReplica)
{
    private const int MaxBatchItems = 4096;
    private const int MaxBatchBytes = 1 << 20;

    /// <summary>Whether the target was restored from a backup, or was recovered after losing its quorum.</summary>
    public bool IsTargetRestored => target.Group.When.Status.Current.Core.History is { RecoveryTerm.IsZero: false };

    /// <summary>
    /// Whether the target is empty and may receive a copy. False for a restored target whose items the application had removed, because
    /// copying again would bring those items back.
    /// </summary>
    public bool CanTargetReceiveCopy => target.State.Items.Count == 0 && !(IsTargetRestored && MigrationSource.WasWritten(target));

    /// <summary>Converts the source's items into commands for the target, and checks them with a dry run.</summary>
    /// <exception cref="MigrationFailedException">The conversion has failed.</exception>
    public List<byte[]> Convert(CollectionReader source)
    {
        try
        {
            var commands = plan.BuildCommands(migration.Convert(source), createScratchReplica(), target.Options.MaxCommandBytes);
            target.Group.Quota.ThrowIfStateExceedsQuota(commands.Sum(static command => (long)command.Length + CollectionCore.MaxItemOverhead));
            return commands;
        }
        catch (QuotaExceededException error)
        {
            throw new MigrationFailedException(
                "the copy would exceed a quota; see log event 5032, then raise the quota and restart, or roll back", error);
        }
        catch (Exception error) when (error is not (OutOfMemoryException or CollectionOfflineException))
        {
            throw new MigrationFailedException(
                "the conversion has failed, and nothing was changed; see log event 5032, then correct the function or roll back", error);
        }
    }

    /// <summary>
    /// Makes one attempt to copy the source. Returns the number of items copied if this attempt completed the copy; otherwise, null.
    /// </summary>
    /// <exception cref="MigrationFailedException">The migration has failed, and retrying will not help.</exception>
    public async Task<int?> CopyAsync(CollectionReader source, Register<string> progressRegister, CancellationToken cancellationToken)
    {
        // 1. Check whether a copy is needed and possible.
        var term = target.Group.When.Status.Current.Core.Term;
        var storedRecord = await progressRegister.GetAsync(cancellationToken).ConfigureAwait(false);
        var record = storedRecord.HasValue ? MigrationRecord.Parse(storedRecord.Value) : null;
        if (!await IsLeaderInTermAsync(term, cancellationToken).ConfigureAwait(false))
            return null;
        if (record is { IsComplete: true } && target.ContainsRevision(record.TargetRevision))
            return null; // the target already has the complete copy
        await source.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        var isSealed = source.SharedInstance.Group.IsSealed; // read this first: if it is true, the state below is final
        var sourceState = source.State;
        var isResuming = record is { IsComplete: false };
        if (!isResuming && !CanTargetReceiveCopy)
        {
            // The target is in use, so nothing may be copied. It may be a restored backup of a complete copy, though. That requires a sealed
            // source, which cannot have changed since. It also requires a high enough revision, because each copied item adds one.
            var isRestoredWithoutRecord = IsTargetRestored && record is null;
            var isCompleteCopy = isRestoredWithoutRecord && isSealed && target.ContainsRevision((ulong)Convert(source).Count);
            if (sourceState.Items.Count > 0 && !isCompleteCopy)
                ThrowUnlessMissingItemsAreAccepted();
            await CompleteWithoutCopyAsync(sourceState, isCompleteCopy, progressRegister, storedRecord, cancellationToken).ConfigureAwait(false);
            return null;
        }

        if (!isSealed && MigrationSource.CanBeSealed(source))
            return null; // a later attempt copies the source when it has been sealed

        // 2. Convert the items.
        var commands = Convert(source);
        if (target.CustomStateMachine is IFeatureLevels<byte[]> levels && commands.Count > 0)
        {
            // The target's group must first enable the newest state machine feature that the commands use.
            var requiredLevel = commands.Max(command => levels.GetFeatureLevel(command, CommandCodec.Instance));
            await target.Group.ActivateFeatureLevelAsync(requiredLevel, cancellationToken).ConfigureAwait(false);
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
        var sourceDigest = MigrationPlan.ComputeDigest(sourceState);
        var completedRecord = new MigrationRecord(IsComplete: true, term.Value, sourceDigest, sourceState.Revision, target.State.Revision)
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
            return await progressRegister.TryCompareExchangeAsync(expected, storedRecord, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Marks the migration as complete when the target is already in use but the progress record has been lost.</summary>
    public async Task RecreateLostRecordAsync(CollectionReader source, Register<string> progressRegister, CancellationToken cancellationToken)
    {
        var storedRecord = await progressRegister.GetAsync(cancellationToken).ConfigureAwait(false);
        if (storedRecord.HasValue && MigrationRecord.Parse(storedRecord.Value).IsComplete)
            return;
        await source.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        await CompleteWithoutCopyAsync(source.State, isCompleteCopy: false, progressRegister, storedRecord, cancellationToken).ConfigureAwait(false);
    }

    // With IgnoreLateWrites, the operator accepts that a restored target lacks some of the source's items.
    private void ThrowUnlessMissingItemsAreAccepted()
    {
        if (IsTargetRestored && target.Options.IgnoreLateWrites)
            return;
        throw new MigrationFailedException("both collections have items, and a migration needs an empty target; migrate to a new name, "
            + (IsTargetRestored ? "or set IgnoreLateWrites to keep the restored collection as it is" : "or remove the declaration"));
    }

    /// <summary>
    /// Marks the migration as complete without changing the target. Unless <paramref name="isCompleteCopy"/> is true, any items in the source are
    /// later reported as writes that the target lacks.
    /// </summary>
    private async Task CompleteWithoutCopyAsync(
        CollectionState source, bool isCompleteCopy, Register<string> progressRegister, Optional<string> storedRecord, CancellationToken cancellationToken)
    {
        var digest = isCompleteCopy || source.Items.Count == 0 ? MigrationPlan.ComputeDigest(source) : MigrationRecord.NoDigest;
        var record = new MigrationRecord(IsComplete: true, Term: 0, digest, source.Revision, target.State.Revision) { KeepsSourceSealed = isCompleteCopy };
        await progressRegister.CompareExchangeAsync(storedRecord, record.Encode(), cancellationToken).ConfigureAwait(false);
    }

    private async Task<bool> IsLeaderInTermAsync(Term term, CancellationToken cancellationToken)
    {
        await target.ReadBarrier.WaitAsync(target.Options.WriteTimeout, cancellationToken).ConfigureAwait(false);
        return target.Group.When.Status.Current is { IsLeader: true } status && status.Core.Term == term;
    }

    private async Task ClearAsync(Term term, CancellationToken cancellationToken)
    {
        if (target.State.Items.Count == 0)
            return;
        var encodeClear = plan.EncodeClear ?? throw new MigrationFailedException(
            "the converted value has changed since it was written, and it can be written only once; migrate to a new name");
        await target.Group.ExecuteAsLeaderAsync([encodeClear(default(Unit))], term, cancellationToken).ConfigureAwait(false);
    }

    private async Task WriteRemainingCommandsAsync(List<byte[]> commands, Term term, CancellationToken cancellationToken)
    {
        // Each command adds one item, so the target's item count is the position at which to resume.
        for (var next = target.State.Items.Count; next < commands.Count;)
        {
            var first = next++; // a batch has at least one command, however large
            var bytes = (long)commands[first].Length;
            while (next < commands.Count && next - first < MaxBatchItems && bytes + commands[next].Length <= MaxBatchBytes)
                bytes += commands[next++].Length;
            await target.Group.ExecuteAsLeaderAsync([.. commands.GetRange(first, next - first)], term, cancellationToken).ConfigureAwait(false);
        }

        if (target.State.Items.Count != commands.Count)
            throw new MigrationFailedException("another program has written to the new collection during the copy; migrate to a new name");
    }
}
