using Mosaik.Groups.Protocol.Histories;

namespace Mosaik.Tables.Protocol;

/// <content>Keeps revisions unique across restores and recoveries (docs/protocol/histories.md#skipped-numbers).</content>
internal sealed partial class TableCore
{
    /// <summary>Advances the revision past all revisions that the writes lost in a restore may have used. Rows keep their revisions.</summary>
    public void SkipNumbers(NumberSkip skip)
    {
        // End the current epoch (a range of consecutive revisions) before the gap, or the change feed would accept checkpoints of lost
        // writes.
        BeginEpoch(skip.RecoveryEntry.Term.Value, skip.StartedAt);
        Revision = skip.AdvanceCounter(Revision);
    }

    // The id combines the term (high bits) with the time, because terms can repeat after a restore.
    private void BeginEpoch(ulong term, long time) =>
        _epochs = [.. _epochs.TakeLast(TableLimits.MaxEpochs - 1), new Epoch((term << 48) ^ (ulong)time, term, Revision)];
}
