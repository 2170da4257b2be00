using System.Net;
using Mosaik.Quic.Paths;

namespace Mosaik.Simulation.Quic;

// Migration: every server has two addresses, and a client may switch to the other address or to the relay.
internal sealed partial class QuicEnd
{
    private IPEndPoint? _migrationTarget;

    /// <summary>Migrates the client to another server address, or to an unreachable one.</summary>
    public void Migrate(bool toUnreachable)
    {
        var server = world.Nodes[conversation.Plan.Server];
        _migrationTarget = toUnreachable ? QuicNode.UnreachableAddress
            : world.Relay is not null && !QuicNode.IsRelayed(core.Path.Remote) && (conversation.Plan.IsFinal || _random.NextBelow(2) == 0) ? server.RelayAddress
            : core.Path.Remote.Equals(server.Address) ? server.SecondAddress : server.Address;
        world.Loop.Faults.Count(FaultKind.Move);
        world.Loop.Record(node.Index, "move", (ulong)_migrationTarget.Port);
        node.OnValidated(_migrationTarget);     // the amplification limit does not apply to an address that the client chose
        oracle.AllowProbe();
        core.BeginMigration(node.LocalNow, new PathAddress(_migrationTarget));
        node.ScheduleTurn();
    }

    /// <summary>Checks that the client uses the migration target and that the server replies from that address.</summary>
    private void CheckMigration(QuicEnd server)
    {
        Require(_migrationTarget is null || core.Path.Remote.Equals(_migrationTarget), "moves succeed", $"the client is at {core.Path}, not at {_migrationTarget}");
        Require(core.Path.Remote.Address.Equals(server.Core.Path.Local), "moves succeed",
            $"the server answers from {server.Core.Path.Local}, the client asks {core.Path}");
    }
}
