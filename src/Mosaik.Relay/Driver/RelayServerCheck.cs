using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Driver;

/// <summary>Says what is wrong with the settings of a relay, and what to do.</summary>
internal static class RelayServerCheck
{
    // Less holds a single batch up for longer than a node waits for an answer.
    private const int SmallestRate = 64 * 1024;

    /// <summary>Checks what can be checked before anything is opened.</summary>
    /// <returns>Who may use the relay; null for everybody.</returns>
    public static HashSet<RelayId>? Check(RelayServerOptions options)
    {
        if (options.Listen is not { Count: > 0 })
            throw Wrong(nameof(options.Listen), "names no address");
        if (options.KeyFile is not null && options.CertificateFile is null)
            throw Wrong(nameof(options.KeyFile), "is the key of a certificate: CertificateFile is missing");
        if (options.AccessToken is { } token && string.IsNullOrWhiteSpace(token))
            throw Wrong(nameof(options.AccessToken), "is empty; leave it out for an open relay");
        if (options.AccessToken?.Trim().All(static c => c is >= ' ' and < '\x7f') == false)
            throw Wrong(nameof(options.AccessToken), "has characters that no header of HTTP can carry: use letters without accents, digits and signs");
        if (options.QuicAddressPort is < 0 or > ushort.MaxValue)
            throw Wrong(nameof(options.QuicAddressPort), "is no port");
        if (options.AddressPort is < 0 or > ushort.MaxValue)
            throw Wrong(nameof(options.AddressPort), "is no port");
        if (options.MaxConnections < 1 || options.MaxConnectionsPerAddress < 1)
            throw Wrong(nameof(options.MaxConnections), "and MaxConnectionsPerAddress are at least 1");
        if (options.MaxBytesPerSecond < SmallestRate)
            throw Wrong(nameof(options.MaxBytesPerSecond), string.Create(CultureInfo.InvariantCulture, $"is at least {SmallestRate}"));
        return options.AllowedPeers?.Select(Parse).ToHashSet();
    }

    /// <summary>Opens something that listens.</summary>
    public static T Bind<T>(IPEndPoint endPoint, string protocol, Func<IPEndPoint, T> open)
    {
        try
        {
            return open(endPoint);
        }
        catch (SocketException error)
        {
            var hint = error.SocketErrorCode switch
            {
                SocketError.AddressAlreadyInUse => "Another program uses the port: end that one, or choose another port.",
                SocketError.AccessDenied when OperatingSystem.IsWindows() => "Another program has the port for itself, or Windows has reserved it "
                    + $"(see 'netsh int ipv4 show excludedportrange {protocol.ToLowerInvariant()}'): choose another port.",
                SocketError.AccessDenied => "Ports below 1024 are for administrators: choose another port, or give the program the right to use it.",
                SocketError.AddressNotAvailable => "The machine has no such address.",
                _ => error.Message,
            };
            throw new RelayServerException($"The relay cannot listen on {endPoint} ({protocol}). {hint}", error);
        }
    }

    private static RelayId Parse(string peer)
    {
        var id = new byte[RelayFrame.IdLength];
        return peer is { Length: 2 * RelayFrame.IdLength } && Convert.FromHexString(peer, id, out _, out _) == System.Buffers.OperationStatus.Done
            ? RelayId.Of(id)
            : throw Wrong(nameof(RelayServerOptions.AllowedPeers), $"contains \"{peer}\", which is no id of a node: 64 hexadecimal digits are wanted");
    }

    private static RelayServerException Wrong(string option, string problem) => new($"{option} {problem}.");
}
