using Mosaik.Groups.Protocol.Histories;

namespace Mosaik.Tables.Protocol;

/// <content>Keeps revisions unique across restores and recoveries (docs/protocol/histories.md#skipped-numbers).</content>
internal sealed partial class TableCore
{
    /// <summary>Skips the revisions that discarded writes may have used. Rows keep their revisions, which still identify their values.</summary>
    public void SkipNumbers(NumberSkip skip)
    {
        // The current epoch must end before the gap. Otherwise the change feed would accept the checkpoints of discarded writes.
        BeginEpoch(skip.RecoveryEntry.Term.Value, skip.StartedAt);
        Revision = skip.AdvanceCounter(Revision);
    }

    private void BeginEpoch(ulong term, long time) =>
        _epochs = [.. _epochs.TakeLast(TableLimits.MaxEpochs - 1), new Epoch((term << 48) ^ (ulong)time, term, Revision)];
}
