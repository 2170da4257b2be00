using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Groups;
using Mosaik.Quic;

namespace Mosaik.Hosting.Driver.Presets;

/// <summary>Isolates the node of a host that a build tool has started only to inspect the application.</summary>
internal static class DesignTime
{
    /// <summary>Whether an entry assembly belongs to an OpenAPI generator or to the Entity Framework Core tools.</summary>
    public static bool IsTool(string? assembly) =>
        assembly is "GetDocument.Insider" or "ef" or "efbundle" or "dotnet-swagger" or "NSwag.AspNetCore.Launcher";

    /// <summary>
    /// Returns the options of an empty node without a socket or a directory. The node must still work, because the application's startup
    /// code may use it. Only the serialization format is copied, so that no setting can connect the node to real data.
    /// </summary>
    public static NetworkOptions Isolate(NetworkOptions options) => new()
    {
        Format = options.Format,
        Replicas = 1,
        Allow = Allowances.EarlyReads,
        ReportsHealth = false,
        LoggerFactory = NullLoggerFactory.Instance,
        Key = GroupKey.Generate().ToSecretText(),
        BindAddresses = [new(IPAddress.Loopback, 1)], // a placeholder: DisconnectedSocket binds nothing
        SocketFactory = static address => new DisconnectedSocket(address),
        Policy = new() { PrepareGroup = static group => group with { IsStored = false, AllowBootstrap = true } },
    };

    private sealed class DisconnectedSocket(IPEndPoint address) : IDatagramSocket
    {
        public IPEndPoint LocalEndPoint => address;

        public int MaxSegments => 1;

        public DatagramSendResult Send(in OutgoingDatagrams datagrams) => DatagramSendResult.Unreachable;

        public void Start(IDatagramReceiver receiver)
        {
        }

        public void Dispose()
        {
        }
    }
}
