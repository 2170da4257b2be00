namespace Mosaik.Relay;

/// <summary>The result of <see cref="RelayProbe.PingAsync"/>.</summary>
internal readonly record struct RelayPing
{
    /// <summary>The round-trip time, or null if the probe failed.</summary>
    public TimeSpan? Latency { get; init; }

    /// <summary>The UDP port of the relay's host that answers STUN requests; null if it has none.</summary>
    public int? AddressPort { get; init; }

    /// <summary>
    /// The UDP port on which the relay may offer QUIC address discovery, as iroh relays do. Null if the relay has no TLS certificate.
    /// </summary>
    public int? QuicAddressPort { get; init; }

    /// <summary>The error message if the probe failed.</summary>
    public string? Failure { get; init; }
}
