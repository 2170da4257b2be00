using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Http.Connections;
using Microsoft.AspNetCore.Http.Connections.Client;
using Microsoft.AspNetCore.SignalR.Client;
using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>A real SignalR client that queues the messages it receives.</summary>
internal sealed class ChatClient : IAsyncDisposable
{
    private readonly Channel<string> _received = Channel.CreateUnbounded<string>();

    private ChatClient(HubConnection connection)
    {
        Connection = connection;
        connection.ServerTimeout = BusyMachine.Timeout;
        connection.On<string>("said", text => _received.Writer.TryWrite(text));
    }

    public HubConnection Connection { get; }

    public string Id { get; private set; } = "";

    public static async Task<ChatClient> ConnectAsync(
        Uri server, string user = "", bool speaksMessagePack = false, Action<HttpConnectionOptions>? configure = null)
    {
        var builder = new HubConnectionBuilder().WithUrl(new Uri(server, $"/chat?user={user}"), HttpTransportType.WebSockets, options =>
        {
            options.Proxy = new WebProxy(); // no proxy
            configure?.Invoke(options);
        });
        var client = new ChatClient((speaksMessagePack ? builder.AddMessagePackProtocol() : builder).Build());
        await client.Connection.StartAsync();
        client.Id = await client.Connection.InvokeAsync<string>("Id"); // the hub has registered the connection when this returns
        return client;
    }

    public Task SayAsync(string text) => Connection.InvokeAsync("Say", text);

    public Task<string> NextAsync() => _received.Reader.ReadAsync().AsTask().WaitAsync(BusyMachine.Timeout);

    public async Task<List<string>> TakeAsync(int count)
    {
        List<string> texts = [];
        while (texts.Count < count)
            texts.Add(await NextAsync());
        return texts;
    }

    /// <summary>Returns the messages that arrive before the message <paramref name="end"/>.</summary>
    public async Task<List<string>> UntilAsync(string end)
    {
        List<string> texts = [];
        while (await NextAsync() is var text && text != end)
            texts.Add(text);
        return texts;
    }

    public ValueTask DisposeAsync() => Connection.DisposeAsync();
}
