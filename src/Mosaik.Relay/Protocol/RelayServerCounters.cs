namespace Mosaik.Relay.Protocol;

/// <summary>A relay's traffic totals since it started.</summary>
internal sealed class RelayServerCounters
{
    public long Frames { get; set; }

    /// <summary>The payload bytes of the forwarded frames.</summary>
    public long Bytes { get; set; }

    /// <summary>The number of frames dropped because the destination was not connected.</summary>
    public long UnknownDestination { get; set; }

    /// <summary>The number of frames dropped because the destination's queue was full.</summary>
    public long Overflowed { get; set; }

    public long Malformed { get; set; }
}
