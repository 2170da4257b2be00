using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Log replay: the log is never compacted, and lagging members fetch entries.</summary>
internal sealed class LogReplayScheme : ISyncScheme
{
    public static LogReplayScheme Instance { get; } = new();

    public SyncProvider CreateProvider(ISyncHost host) => new LogReplayProvider(host);

    public CatchUp CreateCatchUp(ICatchUpHost host, BondView leader, in AppendEntries first) =>
        new LogReplayCatchUp(host, leader, first);
}
