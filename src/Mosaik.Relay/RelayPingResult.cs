namespace Mosaik.Relay;

/// <summary>The result of <see cref="RelayProbe.PingAsync"/>.</summary>
internal readonly record struct RelayPingResult
{
    /// <summary>The round-trip time, or null if the probe failed.</summary>
    public TimeSpan? Latency { get; init; }

    /// <summary>The UDP port of the relay's STUN service; null if the relay offers no STUN service.</summary>
    public int? StunPort { get; init; }

    /// <summary>
    /// The UDP port to try for QUIC address discovery, an alternative to STUN that iroh (Rust) relays offer. Null if the relay does not use
    /// TLS.
    /// </summary>
    public int? QuicAddressPort { get; init; }

    /// <summary>The error message if the probe failed.</summary>
    public string? Failure { get; init; }
}
