namespace Mosaik.Relay.Protocol;

/// <summary>A relay's traffic totals since it started.</summary>
internal sealed class RelayServerCounters
{
    /// <summary>The number of datagram frames forwarded.</summary>
    public long Frames { get; set; }

    /// <summary>The payload bytes of the forwarded frames.</summary>
    public long Bytes { get; set; }

    /// <summary>The number of frames dropped because the destination was not connected.</summary>
    public long UnknownDestination { get; set; }

    /// <summary>The number of frames dropped because the destination's queue was full.</summary>
    public long Overflowed { get; set; }

    /// <summary>The number of frames that could not be parsed.</summary>
    public long Malformed { get; set; }
}
