using Microsoft.AspNetCore.SignalR;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Web;

/// <summary>A SignalR server for benchmark W1. It broadcasts each client's message to all clients of all servers.</summary>
internal sealed class HubServer : INodeRole
{
    private WebApplication? _app;

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        var builder = WebNode.Builder(start);
        if (WebNode.GetRedisAddress(start) is { } redis)
            builder.Services.AddSignalR().AddStackExchangeRedis(redis);
        else
            WebNode.AddNode(builder.Services.AddSignalR().AddMosaik().Services, start);
        _app = builder.Build();
        _app.MapHub<Chat>("/chat");
        await _app.StartAsync();
        return new NodeReady(start.Address, "");
    }

    public Task<MeasureResult> MeasureAsync(MeasureRequest measure) => new RateWindow().MeasureAsync(measure);

    public ValueTask DisposeAsync() => _app?.DisposeAsync() ?? default;

    internal sealed class Chat : Hub
    {
        public Task Say(string text) => Clients.All.SendAsync("said", text);
    }
}
