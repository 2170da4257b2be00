using System.Buffers.Binary;
using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>What each end says before a port is guessed, and who does what then (docs/protocol/routers.md#port-guessing).</summary>
/// <param name="View">How its router shows it; an address of IPv4.</param>
/// <param name="Round">Of the dialler: how often it has failed with this peer.</param>
internal sealed record GuessOffer(OutsideView View, byte Round)
{
    /// <summary>Bytes of it.</summary>
    public const int Length = 8;

    /// <summary>Ports that one end opens.</summary>
    public const int Ports = 256;

    /// <summary>Guesses of the other one at most: all miss in one of 3,500 attempts.</summary>
    public const int Guesses = 2048;

    private const int FirstPort = 1024, PortCount = IPEndPoint.MaxPort + 1 - FirstPort;

    /// <summary>Reads it; null if it is none, or names what cannot be the public address of a host.</summary>
    public static GuessOffer? Read(ReadOnlySpan<byte> bytes)
    {
        const byte Loopback = 127, FirstMulticast = 224;
        if (bytes is not [>= (byte)Steadiness.Steady and <= (byte)Steadiness.Varying, var round, not (0 or Loopback or >= FirstMulticast), _, _, _, _, _]
            || BinaryPrimitives.ReadUInt16BigEndian(bytes[6..]) is not (> 0 and var port))
        {
            return null;
        }

        return new GuessOffer(new OutsideView(new IPEndPoint(new IPAddress(bytes[2..6]), port), (Steadiness)bytes[0]), round);
    }

    /// <summary>
    /// Whether it is the dialler that opens ports: the end whose router is the less steady one. Null where guessing is of no use.
    /// </summary>
    public static bool? DiallerOpens(GuessOffer dialler, GuessOffer acceptor)
    {
        var (first, second) = (dialler.View.Steadiness, acceptor.View.Steadiness);
        if (dialler.View.Address.Address.Equals(acceptor.View.Address.Address))
            return null;
        return first != second ? first > second : first == Steadiness.Unknown ? dialler.Round % 2 == 0 : null;
    }

    /// <summary>The bytes.</summary>
    public byte[] Write() => [(byte)View.Steadiness, Round, .. View.Address.Address.GetAddressBytes(), (byte)(View.Address.Port >> 8), (byte)View.Address.Port];

    /// <summary>
    /// Where the guess with this number goes, for the end that has made the offer. Even steps from its known port on are as good as
    /// chance against a router that draws ports, and hit soon at one that counts them.
    /// </summary>
    public IPEndPoint Guess(int number) =>
        new(View.Address.Address, FirstPort + ((View.Address.Port + PortCount - FirstPort + ((number + 1) * (PortCount / Guesses))) % PortCount));
}
