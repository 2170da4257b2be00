using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Groups.Driver;

/// <summary>The components from which a group's Raft core is created.</summary>
/// <param name="Settings">The Raft settings.</param>
/// <param name="Log">The in-memory log store.</param>
/// <param name="Machine">The state machine.</param>
/// <param name="Sync">The catch-up mechanism, or null for log replay.</param>
internal sealed record RaftCoreComponents(RaftSettings Settings, ILogStore Log, IRaftMachine Machine, ISyncScheme? Sync);
