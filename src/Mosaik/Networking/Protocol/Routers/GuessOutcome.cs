namespace Mosaik.Networking.Protocol.Routers;

/// <summary>How an attempt to guess a port has ended.</summary>
internal enum GuessOutcome
{
    /// <summary>There is a direct way.</summary>
    Found,

    /// <summary>No guess has hit.</summary>
    Missed,

    /// <summary>The peer does not take part, or the routers are of kinds between which it is of no use.</summary>
    Declined,

    /// <summary>The peer is in another attempt, or rests after one.</summary>
    Busy,
}
