using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Workloads;
using Mosaik.Functions;

namespace Mosaik.Bench.Web;

/// <summary>Serves or calls a Mosaik function, with the default options.</summary>
internal sealed class FunctionEcho<T>(T message) : EchoNode<T>(message)
{
    private static readonly FunctionDefinition<T, T> Echo = new("echo");

    private Network? _network;
    private FunctionHandler? _handler;

    public override async ValueTask DisposeAsync()
    {
        if (_handler is not null)
            await _handler.DisposeAsync();
        if (_network is not null)
            await _network.DisposeAsync();
    }

    protected override async Task<NodeReady> ServeAsync(NodeStart start)
    {
        _network = await Network.StartAsync("bench", NodeOptions.Loopback with { BindAddresses = [IPEndPoint.Parse(start.Address)] });
        _handler = _network.Functions.Serve(Echo, static (request, _) => ValueTask.FromResult(request));
        return new NodeReady(start.Address, _network.Local.Id.ToString());
    }

    protected override async Task<Func<T, ValueTask<T>>> ConnectAsync(NodeStart server)
    {
        _network = await Network.StartAsync("bench", NodeOptions.Loopback with { Peers = [$"{server.Key}@{server.Address}"] });
        var caller = _network.Functions.Caller(Echo);
        return request => caller.CallAsync(request);
    }
}
