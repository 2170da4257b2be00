using Mosaik.Collections.Driver;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver;

/// <summary>
/// Adapts a table (a replicated key-value store) to the state machine interfaces of a Raft group. Most members delegate to the driver,
/// which guards the table's state (<see cref="TableCore"/>) with a lock. The bool reply to a command is unused, because callers read their
/// results from the state (<see cref="TableCore.Sessions"/>). A <i>feature level</i> is a version of the command set.
/// </summary>
[WireName("mosaik::collections::Table")]
internal sealed class TableMachine(UniqueId signature, TableDriver driver)
    : ICustomStateMachine, ISnapshotable, IIncrementalLoader, IIndexedState, IResettable, IFeatureLevels<byte[]>, IDataOwner
{
    public UniqueId Signature => signature; // a fingerprint of the table's definition

    // Level 2 of a database has no command. It lets the group rewind its clock.
    public int MaxFeatureLevel => driver.IsDatabase ? IndexDefinition.KeyMemberLevel : TableCommand.RangeLevel;

    public int BaselineFeatureLevel => driver.IsDatabase ? 3 : 4; // the highest levels of 0.3

    public IStateSync StateSync { get; } =
        (driver.IsDatabase ? DatabaseKind.Instance.Sync : TableKind.Instance.Sync) with { RetainedCommands = driver.Limits.MaxRetainedCommands };

    public long? StateBytes => driver.ReadLocked(static core => core.HeapBytes);

    public long TombstoneBytes => driver.ReadLocked(static core => core.TombstoneHeapBytes);

    public bool RequiresExtendedPeers => true; // rejects Rust nodes, which lack the .NET protocol extensions

    public IDatumCodec<byte[]> CommandCodec => Collections.Driver.CommandCodec.Instance;

    public List<SharedValue> CopiedValues => driver.CopiedValues; // stored values that the log can share to save memory

    // After a restore from backup, skips the revisions that the discarded writes may have used.
    public RestoreRule RestoreRule => new(driver.SkipNumbers, () => driver.ReadLocked(static core => core.Revision));

    public InPlaceApplier<bool> InPlaceApplier => field ??=
        (ReadOnlySpan<ReadOnlyMemory<byte>> commands, Span<bool> _, in ApplyContext context) => driver.Apply(commands, context);

    // The group's replicated clock is in the future. Only the timestamp of a new command can set it back, so the writer must send one.
    public Action ClockRewindHandler => () => driver.Writer.Wake();

    public bool ResumesWatchWithoutState => true;

    public bool TryUnload() => driver.TryUnload(); // frees memory for an incoming snapshot

    public void OnRepairStarting() => driver.RepairCount++;

    public IEmptyStartGuard? EmptyStartGuard { get; init; }

    public long LastImportTime => driver.Schemas?.GetLastImportTime(driver.ReadLocked(static core => core.Catalog)) ?? 0;

    public TableDriver Driver => driver;

    public Task Completion => driver.Completion;

    public bool HasOutboxJobs => driver.HasOutboxJobs;

    public void Start()
    {
        driver.Start();
        _ = driver.Outbox.RegisterUntilClosedAsync(); // never fails
    }

    public Task PrepareToLeaveAsync() => Task.WhenAll(driver.Scheduler.StopAsync(), driver.RemoveEphemeralRowsAsync(), driver.Outbox.PrepareToLeaveAsync());

    /// <summary>For a migration's dry run: returns a function that applies a command to a throwaway table and returns the row count.</summary>
    public Func<byte[], int> CreateScratchReplica()
    {
        var table = new TableCore(TableLimits.Default);
        return command =>
        {
            table.Apply(command, term: 0, time: 0);
            return table.Count;
        };
    }

    public bool Apply(byte[] command, in ApplyContext context)
    {
        driver.Apply([command], context);
        return false;
    }

    public Unit Query(Unit query) => query; // readers use the published state

    public int GetFeatureLevel(ReadOnlySpan<byte> command, IDatumCodec<byte[]> codec) => command switch
    {
        [>= TableCommand.FirstDatabaseTag, ..] when driver.IsDatabase && TableCommand.Decode(command, isDatabase: true) is TableCommand.Declare declare =>
            declare.Indexes.Max(static index => IndexDefinition.Decode(index)?.FeatureLevel) ?? 1,
        _ when driver.IsDatabase => 1,
        [>= TableCommand.FirstTagOfLevel4, ..] => 4,
        [>= TableCommand.FirstTagOfLevel3, ..] => 3,
        [>= TableCommand.FirstTagOfLevel2, ..] => 2,
        _ => 1,
    };

    public bool IsKeepAlive(ReadOnlySpan<byte> command, IDatumCodec<byte[]> codec) => command is not [>= TableCommand.FirstDatabaseTag, ..] && IsHousekeeping(command);

    public bool IsWellFormed(ReadOnlySpan<byte> command) => EncodedProposal.IsValidBatch(command) || TableCommand.Decode(command, driver.IsDatabase) is not null;

    /// <summary>
    /// Whether a command stores no application data, but only expires something, or renews, revokes or releases a process's lease. If two
    /// independently created logs conflict, a log that has only such commands is discarded.
    /// </summary>
    public bool IsHousekeeping(ReadOnlySpan<byte> command) => TableCommand.Decode(command) switch
    {
        TableCommand.IBatch batch => Array.TrueForAll(batch.Proposals, static proposal => proposal.Writes.Length == 0),
        TableCommand.Declare { Drops: [] } or TableCommand.BuildIndex => true, // the replicas declare their schemas again
        var otherCommand => otherCommand is TableCommand.Expire or TableCommand.ExpireRows or TableCommand.Revoke or TableCommand.Release,
    };

    public IEnumerable<ReadOnlyMemory<byte>> Save() => driver.ReadLocked(static core => core.Save());

    public bool HasIndexKeys => driver.ReadLocked(static core => core.HasIndexKeys);

    public IEnumerable<ReadOnlyMemory<byte>> SaveIndexKeys() => driver.ReadLocked(static core => core.SaveIndexKeys());

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => Consume(new(pieces));

    public void Consume(Queue<ReadOnlyMemory<byte>> pieces) => BeginLoad().Consume(pieces); // like Load, but frees each piece once read

    public SnapshotLoad BeginLoad() => driver.BeginLoad();

    public void SetReplaying(bool isReplaying) => driver.SetReplaying(isReplaying);

    public void Reset() => driver.Reset();
}
