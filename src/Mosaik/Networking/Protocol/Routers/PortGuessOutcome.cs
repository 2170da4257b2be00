namespace Mosaik.Networking.Protocol.Routers;

/// <summary>The result of a port guessing attempt (NAT traversal).</summary>
internal enum PortGuessOutcome
{
    /// <summary>A direct path was found.</summary>
    Found,

    /// <summary>All guesses missed.</summary>
    Missed,

    /// <summary>The peer does not participate, or guessing cannot help with this combination of NAT types.</summary>
    Declined,

    /// <summary>The peer is busy with another attempt, or is in the cooldown period that follows an attempt.</summary>
    Busy,
}
