using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Driver;

/// <summary>Validates relay options, and reports configuration errors with a suggested fix.</summary>
internal static class RelayServerValidator
{
    // With a lower rate limit, a single large frame would make the relay pause reading for so long that the client times out.
    private const int MinBytesPerSecond = 64 * 1024;

    /// <summary>Performs the checks that need no socket or file.</summary>
    /// <returns>The parsed allowlist, or null if every node is allowed.</returns>
    public static HashSet<RelayId>? Validate(RelayServerOptions options)
    {
        if (options.Listen is not { Count: > 0 })
            throw CreateOptionException(nameof(options.Listen), "must contain at least one address");
        if (options.KeyFile is not null && options.CertificateFile is null)
            throw CreateOptionException(nameof(options.KeyFile), "is set, but CertificateFile is missing");
        if (options.AccessToken is { } token && string.IsNullOrWhiteSpace(token))
            throw CreateOptionException(nameof(options.AccessToken), "must not be empty. Omit it to run a relay without a token");
        if (options.AccessToken?.Trim().All(static c => c is >= ' ' and < '\x7f') == false)
            throw CreateOptionException(nameof(options.AccessToken), "contains characters that are not valid in an HTTP header. Use only printable ASCII characters");
        if (options.QuicAddressPort is < 0 or > ushort.MaxValue)
            throw CreateOptionException(nameof(options.QuicAddressPort), "must be a port number between 0 and 65535");
        if (options.AddressPort is < 0 or > ushort.MaxValue)
            throw CreateOptionException(nameof(options.AddressPort), "must be a port number between 0 and 65535");
        if (options.MaxConnections < 1 || options.MaxConnectionsPerAddress < 1)
            throw CreateOptionException(nameof(options.MaxConnections), "and MaxConnectionsPerAddress must be at least 1");
        if (options.MaxBytesPerSecond < MinBytesPerSecond)
            throw CreateOptionException(nameof(options.MaxBytesPerSecond), string.Create(CultureInfo.InvariantCulture, $"must be at least {MinBytesPerSecond}"));
        return options.AllowedPeers?.Select(ParsePeerId).ToHashSet();
    }

    /// <summary>Calls <paramref name="open"/>, and converts a socket error to a <see cref="RelayServerException"/> with advice.</summary>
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
                SocketError.AddressAlreadyInUse => "Another program is using the port. "
                    + "Stop that program, or choose another port.",
                SocketError.AccessDenied when OperatingSystem.IsWindows() => "Another program has exclusive use of the port, or Windows has reserved it "
                    + $"(see 'netsh int ipv4 show excludedportrange {protocol.ToLowerInvariant()}'): choose another port.",
                SocketError.AccessDenied => "Ports below 1024 require elevated privileges. "
                    + "Choose another port, or grant the process permission to bind it.",
                SocketError.AddressNotAvailable => "The address is not assigned to this host.",
                _ => error.Message,
            };
            throw new RelayServerException($"The relay cannot listen on {endPoint} ({protocol}). {hint}", error);
        }
    }

    private static RelayId ParsePeerId(string peer)
    {
        var id = new byte[RelayFrame.IdLength];
        return peer is { Length: 2 * RelayFrame.IdLength } && Convert.FromHexString(peer, id, out _, out _) == System.Buffers.OperationStatus.Done
            ? RelayId.FromBytes(id)
            : throw CreateOptionException(
                nameof(RelayServerOptions.AllowedPeers),
                $"contains \"{(peer?.Length > 120 ? peer[..120] + "…" : peer)}\", which is not a node id. A node id has 64 hexadecimal digits");
    }

    private static RelayServerException CreateOptionException(string option, string problem) => new($"{option} {problem}.");
}
