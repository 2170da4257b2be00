using System.Buffers.Binary;
using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>
/// The message that both sides exchange before port guessing, a NAT traversal technique in which one side opens many ports and the other
/// probes for them. The two offers determine the roles (docs/protocol/routers.md#port-guessing).
/// </summary>
/// <param name="Observation">The sender's external IPv4 address and NAT behavior.</param>
/// <param name="Round">In the client's offer, the number of earlier attempts with this peer that have failed.</param>
internal sealed record PortGuessOffer(NatObservation Observation, byte Round)
{
    public const int EncodedLength = 8; // NAT behavior (1), round (1), IPv4 address (4), big-endian port (2)

    /// <summary>The number of ports that the opening side opens.</summary>
    public const int OpenedPortCount = 256;

    /// <summary>The maximum number of ports that the probing side tries. The probability that all guesses miss is 1 in 3,500.</summary>
    public const int MaxGuesses = 2048;

    private const int FirstPort = 1024, PortRangeSize = IPEndPoint.MaxPort + 1 - FirstPort;

    /// <summary>Decodes an offer. Returns null if it is malformed or its address cannot be a host's public address.</summary>
    public static PortGuessOffer? Decode(ReadOnlySpan<byte> bytes)
    {
        const byte Loopback = 127, FirstMulticast = 224;
        if (bytes.Length != EncodedLength)
            return null;
        var behavior = (NatBehavior)bytes[0];
        var address = bytes[2..6];
        var port = BinaryPrimitives.ReadUInt16BigEndian(bytes[6..]);
        var isHostAddress = address[0] is not (0 or Loopback or >= FirstMulticast);
        if (!Enum.IsDefined(behavior) || !isHostAddress || port == 0)
            return null;
        return new PortGuessOffer(new NatObservation(new IPEndPoint(new IPAddress(address), port), behavior), Round: bytes[1]);
    }

    /// <summary>
    /// Returns whether the client opens the ports, or null if guessing cannot help, as when both sides have the same public IP address. The
    /// side with the less stable NAT mapping (the higher <see cref="NatBehavior"/> value) opens them. If both behaviors are unknown, the
    /// sides alternate each round.
    /// </summary>
    public static bool? ShouldClientOpenPorts(PortGuessOffer client, PortGuessOffer server)
    {
        var (clientBehavior, serverBehavior) = (client.Observation.Behavior, server.Observation.Behavior);
        if (client.Observation.Address.Address.Equals(server.Observation.Address.Address))
            return null;
        if (clientBehavior != serverBehavior)
            return clientBehavior > serverBehavior;
        return clientBehavior == NatBehavior.Unknown ? client.Round % 2 == 0 : null;
    }

    public byte[] Encode()
    {
        var endPoint = Observation.Address;
        return [(byte)Observation.Behavior, Round, .. endPoint.Address.GetAddressBytes(), (byte)(endPoint.Port >> 8), (byte)endPoint.Port];
    }

    /// <summary>
    /// Returns the address to probe for the nth guess. The guessed ports are evenly spaced, starting from the port in this offer. If the
    /// NAT allocates ports randomly, this works as well as random guessing. If it allocates them sequentially, an early guess succeeds.
    /// </summary>
    public IPEndPoint GetProbeAddress(int guessIndex)
    {
        const int Stride = PortRangeSize / MaxGuesses;
        var port = Observation.Address.Port + ((guessIndex + 1) * Stride);
        var wrappedPort = FirstPort + ((port - FirstPort + PortRangeSize) % PortRangeSize);
        return new(Observation.Address.Address, wrappedPort);
    }
}
