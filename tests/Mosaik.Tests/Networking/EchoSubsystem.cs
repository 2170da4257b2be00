using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;

namespace Mosaik.Tests.Networking;

/// <summary>A minimal subsystem for transport tests. It echoes every message on the ping protocol.</summary>
internal sealed class EchoSubsystem(Network network) : ISubsystem, IProtocolHandler
{
    public string Name => "echo";

    public ValueTask StartAsync(CancellationToken cancellationToken)
    {
        network.Local.Router.Register(WireProtocol.Ping, this);
        return default;
    }

    public void OnOnline()
    {
    }

    public ValueTask LeaveAsync(CancellationToken cancellationToken) => default;

    public ValueTask DisposeAsync() => default;

    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        using var deadline = inbound.StartDeadline(termination);
        await using var link = await inbound.AcceptLinkAsync(deadline, termination);
        while (true)
            await link.SendRawAsync(await link.ReceiveAsync(termination), termination);
    }
}
