using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Groups.Driver;

/// <summary>What the core of a group is made of.</summary>
/// <param name="Settings">Its settings.</param>
/// <param name="Log">Where its entries are in memory.</param>
/// <param name="Machine">The machine.</param>
/// <param name="Sync">How members catch up; null = log replay.</param>
internal sealed record CoreParts(RaftSettings Settings, ILogStore Log, IRaftMachine Machine, ISyncScheme? Sync);
