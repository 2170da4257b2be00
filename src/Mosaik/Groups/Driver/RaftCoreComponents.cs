using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Groups.Driver;

/// <summary>The components from which a group's Raft core is created. <c>Sync</c> is the catch-up mechanism, or null for log replay.</summary>
internal sealed record RaftCoreComponents(RaftSettings Settings, ILogStore Log, IRaftMachine Machine, ISyncScheme? Sync);
