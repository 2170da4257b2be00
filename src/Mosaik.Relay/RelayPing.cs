namespace Mosaik.Relay;

/// <summary>What a relay has answered to <see cref="RelayProbe.PingAsync"/>.</summary>
internal readonly record struct RelayPing
{
    /// <summary>How long a request and its answer took; null if there was none.</summary>
    public TimeSpan? Latency { get; init; }

    /// <summary>The UDP port of the relay's host that answers STUN requests; null if it has none.</summary>
    public int? AddressPort { get; init; }

    /// <summary>The UDP port where it may tell addresses by QUIC instead, as relays of iroh do; null if it has no certificate for that.</summary>
    public int? QuicAddressPort { get; init; }

    /// <summary>Why there is no latency.</summary>
    public string? Failure { get; init; }
}
