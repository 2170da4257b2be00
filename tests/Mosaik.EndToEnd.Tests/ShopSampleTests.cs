using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;

namespace Mosaik.EndToEnd.Tests;

/// <summary>The Shop sample as three processes with the same network key, peers and replica count.</summary>
[Slow]
public sealed class ShopSampleTests : IAsyncDisposable
{
    private readonly HttpClient _client = new() { Timeout = BusyMachine.Timeout };
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory();
    private readonly ConcurrentDictionary<int, ToolProcess> _replicas = []; // one start polls while the next adds its process
    private readonly int _http = FreePorts.Tcp(3), _udp = FreePorts.Udp(3);

    public async ValueTask DisposeAsync()
    {
        foreach (var replica in _replicas.Values)
            await replica.DisposeAsync();
        _client.Dispose();
        _data.Delete(recursive: true);
    }

    [Fact]
    public async Task Notifications_cache_rate_limit_and_jobs_are_shared_across_a_kill_and_a_rolling_restart()
    {
        await Task.WhenAll(StartAsync(1), StartAsync(2), StartAsync(3));
        await AssertNotificationArrivesAsync(from: 1, to: 2, apples: 10);
        Assert.Equal("""{"apple":10}""", (await SendAsync(HttpMethod.Get, 3, "stock")).Text);
        Assert.Contains("<title>Shop", (await SendAsync(HttpMethod.Get, 3, "")).Text, StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.NotFound, (await SendAsync(HttpMethod.Get, 3, "mosaik")).Status); // the dashboard is mapped only in development

        var price = await SendAsync(HttpMethod.Get, 1, "prices/apple");
        Assert.Equal(price, await SendAsync(HttpMethod.Get, 1, "prices/apple"));
        await SendAsync(HttpMethod.Delete, 3, "prices/apple");
        await UntilAsync(async () => await SendAsync(HttpMethod.Get, 1, "prices/apple") != price);

        // Three independent rate limiters would admit all 15.
        await UntilAsync(async () => (await SendAsync(HttpMethod.Get, 3, "stock/apple")).Text == "10");
        var orders = await Task.WhenAll(Enumerable.Range(0, 15).Select(i => SendAsync(HttpMethod.Post, (i % 3) + 1, "orders/apple")));
        Assert.Contains(orders, static order => order.Status == HttpStatusCode.TooManyRequests);
        Assert.Contains(orders, static order => order.Status == HttpStatusCode.OK);
        await UntilAsync(async () => (await SendAsync(HttpMethod.Put, 2, "stock/pear?count=7")).Status == HttpStatusCode.NoContent);

        const int killed = 2;
        _replicas[killed].Kill();
        await _replicas[killed].DisposeAsync();
        _replicas.TryRemove(killed, out _);
        await StartAsync(killed);

        foreach (var replica in Enumerable.Range(1, 3).Where(replica => replica != killed))
        {
            _replicas[replica].Interrupt();
            Assert.Equal(0, await _replicas[replica].ExitAsync());
            await _replicas[replica].DisposeAsync();
            await StartAsync(replica);
            Assert.Equal("7", (await SendAsync(HttpMethod.Get, replica, "stock/pear")).Text);
        }

        await AssertNotificationArrivesAsync(from: 3, to: 1, apples: 20);
        await UntilAsync(async () => (await SendAsync(HttpMethod.Post, 1, "deliveries?count=50")).Status == HttpStatusCode.Accepted);
        await UntilAsync(async () => (await SendAsync(HttpMethod.Get, 2, "stock/pear")).Text == "50");
    }

    [Fact]
    public async Task An_open_page_shows_changes_from_another_replica_and_escapes_markup()
    {
        Assert.SkipWhen(Browser.Path is null, "needs a browser: apt-get install chromium");
        const string markup = "<b>not bold";
        await Task.WhenAll(StartAsync(1), StartAsync(2), StartAsync(3));
        await using var browser = await Browser.OpenAsync($"http://127.0.0.1:{_http + 1}/");

        // The click is repeated until the page has connected to its hub and shows the notification.
        await browser.UntilAsync(
            "document.querySelector('.restock')?.click(); document.body?.textContent ?? ''",
            static text => text.Contains("apple: 10 in stock", StringComparison.Ordinal));
        await UntilAsync(async () => (await SendAsync(HttpMethod.Put, 2, $"stock/{Uri.EscapeDataString(markup)}?count=7")).Status == HttpStatusCode.NoContent);
        foreach (var list in (string[])["shelf", "activity"])
            await browser.UntilAsync($"document.getElementById('{list}').textContent", static text => text.Contains(markup, StringComparison.Ordinal));

        _replicas[1].Interrupt();
        Assert.Equal(0, await _replicas[1].ExitAsync());
    }

    private async Task UntilAsync(Func<Task<bool>> condition)
    {
        for (var end = DateTime.UtcNow + BusyMachine.Timeout; !await condition(); await Task.Delay(200))
            Assert.True(DateTime.UtcNow < end, string.Join('\n', _replicas.Values.Select(static replica => replica.Output + replica.Errors)));
    }

    /// <summary>Starts a replica, and waits until it is ready.</summary>
    private Task StartAsync(int replica)
    {
        var variables = new Dictionary<string, string>
        {
            ["ASPNETCORE_URLS"] = $"http://127.0.0.1:{_http + replica}",
            ["Logging__LogLevel__Default"] = "Warning",
            ["Mosaik__Key"] = "a key that only tests have",
            ["Mosaik__Allow"] = "TemporaryDirectory",
            ["Mosaik__Replicas"] = "3",
            ["Mosaik__Listen"] = $"127.0.0.1:{_udp + replica}",
            ["Mosaik__Peers"] = string.Join(',', Enumerable.Range(1, 3).Select(other => $"dns:127.0.0.1:{_udp + other}")),
        };
        _replicas[replica] = ToolProcess.Sample(variables, "Shop", "--data", Path.Combine(_data.FullName, $"{replica}"));
        return UntilAsync(async () => (await SendAsync(HttpMethod.Get, replica, "ready")).Status == HttpStatusCode.OK);
    }

    /// <summary>Connects to the SignalR hub of one replica, and updates the stock on another until the notification arrives.</summary>
    private async Task AssertNotificationArrivesAsync(int from, int to, int apples)
    {
        using var timeout = new CancellationTokenSource(BusyMachine.Timeout);
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new Uri($"ws://127.0.0.1:{_http + to}/hub"), timeout.Token);
        await socket.SendAsync("{\"protocol\":\"json\",\"version\":1}\x1e"u8.ToArray(), WebSocketMessageType.Text, endOfMessage: true, timeout.Token);
        var receiving = ReceiveAsync();
        await UntilAsync(async () => receiving.IsCompleted || (await SendAsync(HttpMethod.Put, from, $"stock/apple?count={apples}")).Status is null);
        await receiving;

        async Task ReceiveAsync()
        {
            var (buffer, received) = (new byte[4096], "");
            while (!received.Contains($"apple: {apples} in stock", StringComparison.Ordinal))
                received += Encoding.UTF8.GetString(buffer, 0, (await socket.ReceiveAsync(buffer, timeout.Token)).Count);
        }
    }

    /// <summary>Sends an HTTP request. The status is null if the replica is unreachable.</summary>
    private async Task<(HttpStatusCode? Status, string Text)> SendAsync(HttpMethod method, int replica, string path)
    {
        try
        {
            using var request = new HttpRequestMessage(method, $"http://127.0.0.1:{_http + replica}/{path}");
            using var response = await _client.SendAsync(request);
            return (response.StatusCode, await response.Content.ReadAsStringAsync());
        }
        catch (Exception error) when (error is HttpRequestException or SocketException)
        {
            return (null, "");
        }
    }
}
