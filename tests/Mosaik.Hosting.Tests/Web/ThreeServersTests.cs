using System.Net;
using System.Net.WebSockets;
using System.Text;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Client;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>Three healthy servers behave like one, for a SignalR hub and for rate limits.</summary>
public sealed class ThreeServersTests(ThreeServersTests.Farm farm) : IClassFixture<ThreeServersTests.Farm>, IAsyncDisposable
{
    private readonly List<ChatClient> _clients = [];

    private ChatServer[] Servers => farm.Servers;

    public async ValueTask DisposeAsync()
    {
        foreach (var client in _clients)
            await client.DisposeAsync();

        // The server of a connection answers after it has handled the asker's earlier messages, so none is left for the next test's clients.
        foreach (var owner in Servers)
        {
            await using var marker = await ChatClient.ConnectAsync(owner.Url);
            await Task.WhenAll(Servers.Select(server => server.Hub.Groups.AddToGroupAsync(marker.Id, "none")));
        }
    }

    [Fact]
    public async Task Every_send_method_reaches_its_recipients_once_on_any_server_and_protocol()
    {
        var (a, b, c, d) = (await ConnectAsync(0, "ann"), await ConnectAsync(1, "ann", true), await ConnectAsync(2, "bob"), await ConnectAsync(0, "", true));
        var (groups, to) = (Servers[0].Hub.Groups, Servers[0].Hub.Clients);
        await groups.AddToGroupAsync(a.Id, "red");
        await groups.AddToGroupAsync(b.Id, "red");
        await Servers[2].Hub.Groups.AddToGroupAsync(b.Id, "red"); // adding is idempotent
        await Servers[1].Hub.Groups.AddToGroupAsync(c.Id, "blue");
        await groups.RemoveFromGroupAsync(c.Id, "never joined");
        await groups.AddToGroupAsync("nobody", "red");
        (string Text, IClientProxy Proxy)[] sends =
        [
            ("all", to.All), ("but a b", to.AllExcept(a.Id, b.Id)), ("a", to.Client(a.Id)), ("c", to.Client(c.Id)), ("b d", to.Clients(b.Id, d.Id, b.Id)),
            ("red", to.Group("red")), ("Red", to.Group("Red")), ("red but b", to.GroupExcept("red", b.Id)), ("colours", to.Groups("red", "blue")),
            ("ann", to.User("ann")), ("users", to.Users("bob", "eve")), ("no user", to.User("")), ("nobody", to.Client("nobody")),
        ];
        foreach (var (text, proxy) in sends)
            await proxy.SendAsync("said", text);
        await groups.RemoveFromGroupAsync(b.Id, "red");
        await to.Group("red").SendAsync("said", "red again");
        await to.All.SendAsync("said", "end");

        Assert.Equal(["all", "a", "red", "red but b", "colours", "ann", "red again"], await a.UntilAsync("end"));
        Assert.Equal(["all", "b d", "red", "colours", "ann"], await b.UntilAsync("end"));
        Assert.Equal(["all", "but a b", "c", "colours", "users"], await c.UntilAsync("end"));
        Assert.Equal(["all", "but a b", "b d"], await d.UntilAsync("end"));
    }

    [Fact]
    public async Task An_oversized_message_is_refused_before_it_is_serialized()
    {
        var (to, large) = (Servers[0].Hub.Clients, new byte[70_000_000]);
        var before = GC.GetAllocatedBytesForCurrentThread();
        Task[] calls = [to.All.SendAsync("said", large), to.Client("elsewhere").InvokeAsync<int>("said", large, default)];
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1_000_000);
        foreach (var call in calls)
            Assert.Equal(large.Length, (await Assert.ThrowsAsync<Primitives.DatumTooLargeException>(() => call)).Size);
    }

    [Fact]
    public async Task A_connection_that_ends_leaves_nothing_behind()
    {
        var client = await ConnectAsync(1, "carl");
        await Servers[0].Hub.Groups.AddToGroupAsync(client.Id, "green");
        var known = Servers[1].Manager.Clients.Find(client.Id)!;
        Assert.True(Servers[1].Manager.Clients.HasGroupOrUser("green") && Servers[1].Manager.Clients.HasGroupOrUser("carl"));
        await Servers[1].Manager.OnDisconnectedAsync(known.Connection);
        await Servers[0].Hub.Groups.AddToGroupAsync(client.Id, "green");
        Assert.False(Servers[1].Manager.Clients.HasGroupOrUser("green") || Servers[1].Manager.Clients.HasGroupOrUser("carl"));
    }

    [Theory]
    [InlineData(0, false), InlineData(1, false), InlineData(1, true)]
    public async Task Client_results_and_their_errors_reach_the_caller_from_any_server(int server, bool speaksMessagePack)
    {
        var client = await ConnectAsync(server, speaksMessagePack: speaksMessagePack);
        using var asked = new SemaphoreSlim(0);
        var never = new TaskCompletionSource<int>();
        client.Connection.On("twice", static (int number) => 2 * number);
        client.Connection.On("text", static () => "no number");
        client.Connection.On("fail", static int () => throw new InvalidOperationException("as the client wants it"));
        client.Connection.On("wait", () =>
        {
            asked.Release();
            return never.Task;
        });
        var proxy = Servers[0].Hub.Clients.Client(client.Id);

        var results = await Task.WhenAll(Enumerable.Range(0, 9).Select(i => Servers[i % 3].Hub.Clients.Client(client.Id).InvokeAsync<int>("twice", i, default)));
        Assert.Equal(Enumerable.Range(0, 9).Select(static i => 2 * i), results);
        Assert.Contains("as the client wants it", (await Assert.ThrowsAsync<HubException>(() => proxy.InvokeAsync<int>("fail", default))).Message);
        await Assert.ThrowsAsync<HubException>(() => proxy.InvokeAsync<int>("text", default));
        await Assert.ThrowsAsync<HubException>(() => proxy.InvokeAsync<int>("unknown", default));
        var missing = await Assert.ThrowsAsync<IOException>(() => Servers[0].Hub.Clients.Client("nobody").InvokeAsync<int>("twice", 1, default));
        Assert.Equal("Connection 'nobody' does not exist.", missing.Message);

        using var cancel = new CancellationTokenSource();
        var (cancelled, abandoned) = (proxy.InvokeAsync<int>("wait", cancel.Token), proxy.InvokeAsync<int>("wait", default));
        await asked.WaitAsync(BusyMachine.Timeout);
        await asked.WaitAsync(BusyMachine.Timeout);
        await cancel.CancelAsync();
        await Assert.ThrowsAsync<HubException>(() => cancelled);
        Servers[server].Manager.Clients.Find(client.Id)!.Connection.Abort();
        Assert.Equal($"Connection '{client.Id}' disconnected.", (await Assert.ThrowsAsync<IOException>(() => abandoned)).Message);
        never.SetResult(0);
    }

    [Fact]
    public async Task A_client_cannot_answer_for_another()
    {
        using var socket = await ConnectRawAsync(1, "raw");
        var other = await ConnectAsync(1);
        await socket.SendAsync("{\"type\":1,\"invocationId\":\"1\",\"target\":\"Id\",\"arguments\":[]}\u001e"u8.ToArray(), WebSocketMessageType.Text, true, default);
        var id = await ReadMemberAsync(socket, "result");
        var asking = Servers[0].Hub.Clients.Client(id).InvokeAsync<int>("twice", default);
        var invocation = await ReadMemberAsync(socket, "invocationId");
        await Assert.ThrowsAsync<InvalidOperationException>(() => Servers[1].Manager.SetConnectionResultAsync(other.Id, CompletionMessage.WithResult(invocation, 1)));
        await Servers[1].Manager.SetConnectionResultAsync(id, CompletionMessage.WithResult(invocation, 2));
        Assert.Equal(2, await asking);
    }

    [Fact, Slow]
    public async Task A_client_that_reads_nothing_blocks_no_other_and_is_disconnected()
    {
        using var stuck = await ConnectRawAsync(1, "stuck");
        var quick = await ConnectAsync(1, speaksMessagePack: true);
        var (first, third) = (await ConnectAsync(0), await ConnectAsync(2)); // so that no message is in transit when the next test connects
        var text = new string('x', 200_000);
        for (var sent = 0L; !Servers[1].Log.Warnings.Any(static line => line.Contains("MaxBytesPerClient", StringComparison.Ordinal)); sent += text.Length)
        {
            Assert.True(sent < 50 * ChatServer.MaxBytesPerClient, "it is never disconnected");
            await Servers[sent / text.Length % 2].Hub.Clients.All.SendAsync("said", text);
            Assert.Equal([text, text, text], [await quick.NextAsync(), await first.NextAsync(), await third.NextAsync()]);
        }

        await quick.SayAsync("still here");
        Assert.Equal("still here", await quick.NextAsync());
    }

    [Fact]
    public async Task A_stateful_reconnect_loses_nothing_of_another_server()
    {
        var (sockets, mayConnect) = (new List<WebSocket>(), new TaskCompletionSource());
        var client = await ChatClient.ConnectAsync(Servers[1].Url, configure: options =>
        {
            options.UseStatefulReconnect = true;
            options.WebSocketFactory = async (context, cancellationToken) =>
            {
                await (sockets.Count == 0 ? Task.CompletedTask : mayConnect.Task);
                var socket = new ClientWebSocket { Options = { Proxy = null } };
                await socket.ConnectAsync(context.Uri, cancellationToken);
                sockets.Add(socket);
                return socket;
            };
        });
        _clients.Add(client);
        var witness = await ConnectAsync(1);
        await Servers[0].Hub.Clients.All.SendAsync("said", "before");
        Assert.Equal("before", await client.NextAsync());
        sockets[0].Abort();
        await Servers[0].Hub.Clients.All.SendAsync("said", "meanwhile");
        await witness.UntilAsync("meanwhile");
        mayConnect.SetResult();
        await Servers[0].Hub.Clients.All.SendAsync("said", "end");
        Assert.Equal(["meanwhile"], await client.UntilAsync("end"));
        Assert.Equal(2, sockets.Count);
    }

    [Theory]
    [InlineData("tokens"), InlineData("fixed"), InlineData("sliding")]
    public async Task Ten_of_sixty_requests_to_three_servers_pass_and_the_rest_get_RetryAfter(string policy)
    {
        var answers = await Task.WhenAll(Enumerable.Range(0, 60).Select(i => farm.Http.GetAsync(new Uri(Servers[i % 3].Url, $"/{policy}?user=ann"))));
        Assert.Equal(10, answers.Count(static answer => answer.IsSuccessStatusCode));
        Assert.All(answers.Where(static answer => !answer.IsSuccessStatusCode), static answer =>
        {
            Assert.Equal(HttpStatusCode.TooManyRequests, answer.StatusCode);
            Assert.InRange(answer.Headers.RetryAfter!.Delta!.Value, TimeSpan.FromMinutes(50), TimeSpan.FromSeconds(3601));
        });
        Assert.Equal("ok", await farm.Http.GetStringAsync(new Uri(Servers[0].Url, $"/{policy}?user=bob")));
    }

    [Fact]
    public async Task Policies_with_the_same_numbers_are_kept_apart_by_a_name()
    {
        for (var i = 0; i < 10; i++)
            await farm.Http.GetStringAsync(new Uri(Servers[0].Url, "/fixed?user=carl"));
        Assert.Equal("ok", await farm.Http.GetStringAsync(new Uri(Servers[0].Url, "/named?user=carl")));
        Assert.False((await farm.Http.GetAsync(new Uri(Servers[0].Url, "/alike?user=carl"))).IsSuccessStatusCode);
    }

    [Fact]
    public void A_hub_without_a_node_says_what_to_add()
    {
        using var host = Hosts.Build(static services => services.AddSignalR().AddMosaik());
        var error = Assert.Throws<InvalidOperationException>(host.Services.GetRequiredService<HubLifetimeManager<ChatHub>>);
        Assert.Contains("services.AddMosaik(", error.Message);
    }

    /// <summary>Returns the string value of a property in the next JSON message that has it.</summary>
    private static async Task<string> ReadMemberAsync(WebSocket socket, string name)
    {
        var buffer = new byte[4096];
        while (true)
        {
            var read = await socket.ReceiveAsync(buffer, default).WaitAsync(BusyMachine.Timeout);
            if (Encoding.UTF8.GetString(buffer, 0, read.Count).Split($"\"{name}\":\"") is [_, var rest, ..])
                return rest.Split('"')[0];
        }
    }

    private async Task<ClientWebSocket> ConnectRawAsync(int server, string user)
    {
        var socket = new ClientWebSocket { Options = { Proxy = null } };
        await socket.ConnectAsync(new Uri($"ws://{Servers[server].Url.Authority}/chat?user={user}"), default);
        await socket.SendAsync("{\"protocol\":\"json\",\"version\":1}\u001e"u8.ToArray(), WebSocketMessageType.Text, true, default);
        return socket;
    }

    private async Task<ChatClient> ConnectAsync(int server, string user = "", bool speaksMessagePack = false)
    {
        _clients.Add(await ChatClient.ConnectAsync(Servers[server].Url, user, speaksMessagePack));
        return _clients[^1];
    }

    public sealed class Farm : IAsyncLifetime
    {
        internal ChatServer[] Servers { get; private set; } = [];

        internal HttpClient Http { get; } = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = BusyMachine.Timeout };

        public async ValueTask InitializeAsync() => Servers = await ChatServer.StartThreeAsync(keepsLeader: true);

        public async ValueTask DisposeAsync()
        {
            Http.Dispose();
            await Task.WhenAll(Servers.Select(static server => server.DisposeAsync().AsTask()));
        }
    }
}
