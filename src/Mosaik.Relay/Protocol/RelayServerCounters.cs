namespace Mosaik.Relay.Protocol;

/// <summary>A relay's traffic totals since it started.</summary>
internal sealed class RelayServerCounters
{
    public long ForwardedFrames { get; set; }

    /// <summary>The payload bytes of the forwarded frames.</summary>
    public long ForwardedBytes { get; set; }

    /// <summary>The number of frames dropped because the destination was not connected.</summary>
    public long UnknownDestinationDrops { get; set; }

    /// <summary>The number of frames dropped because the destination's queue was full.</summary>
    public long QueueFullDrops { get; set; }

    public long MalformedFrames { get; set; }
}
