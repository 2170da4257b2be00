using Mosaik.Groups.Protocol.Raft.Leaving;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>The content of the message <see cref="RaftMessageKind.Leaving"/>.</summary>
internal enum LeavingStep : byte
{
    /// <summary>The sender has reached <see cref="DeparturePhase.Announced"/>.</summary>
    Announced = 0,

    /// <summary>The sender has reached <see cref="DeparturePhase.Final"/>.</summary>
    Final = 1,

    /// <summary>The sender is the leader, and allows the departing receiver to stop.</summary>
    Released = 2,
}
