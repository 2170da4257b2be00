using System.Diagnostics;
using System.Net;
using System.Text.Json;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Tests <c>mosaik ui</c> against a running network, over plain HTTP and in a browser.</summary>
[Slow]
public sealed class UiTests
{
    private const string Markup = "<b>not bold</b>";

    [Fact]
    public async Task The_page_and_its_state_are_served_only_at_the_printed_url()
    {
        await using var first = ToolProcess.Mosaik("bootstrap", "--network", "e2e-ui-http", "--listen", "127.0.0.1:0");
        await using var ui = ToolProcess.Mosaik(
            "ui", "--network", "e2e-ui-http", "--listen", "127.0.0.1:0", "--peer", await first.AddressAsync());
        await ui.LinesAsync(1);
        var url = ui.Output.Trim();
        Assert.StartsWith("http://127.0.0.1:", url, StringComparison.Ordinal);
        using var client = new HttpClient();
        using var page = await client.GetAsync(url, TestContext.Current.CancellationToken);
        Assert.Equal("text/html", page.Content.Headers.ContentType!.MediaType);
        var text = await page.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
        Assert.StartsWith("<!doctype html>", text, StringComparison.Ordinal);
        Assert.Contains("default-src 'none'", page.Headers.GetValues("Content-Security-Policy").Single(), StringComparison.Ordinal);

        using var limit = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        limit.CancelAfter(BusyMachine.Timeout);
        await using var events = await client.GetStreamAsync(url + "events", limit.Token);
        using var reader = new StreamReader(events);
        var own = (await first.AddressAsync()).Split('@')[0];
        while (await reader.ReadLineAsync(limit.Token) is { } line)
        {
            if (line is "" or "event: status")
                continue;
            Assert.StartsWith("data: {", line, StringComparison.Ordinal);
            if (line.Contains($"\"id\":\"{own}\"", StringComparison.Ordinal))
                break;
        }

        using var foreign = new HttpRequestMessage(HttpMethod.Get, url + "state.json") { Headers = { Host = "example.org" } };
        using var refused = await client.SendAsync(foreign, TestContext.Current.CancellationToken);
        Assert.Equal(HttpStatusCode.MisdirectedRequest, refused.StatusCode);

        // Another user of the machine can find the port, but not the token.
        foreach (var path in new[] { "/", "/state.json", "/events", $"/{new string('0', 32)}/state.json", new Uri(url).AbsolutePath[..^2] })
        {
            using var guessed = await client.GetAsync(new Uri(new Uri(url), path), HttpCompletionOption.ResponseHeadersRead, limit.Token);
            Assert.Equal(HttpStatusCode.Forbidden, guessed.StatusCode);
        }

        using var unknown = await client.GetAsync(url + "secrets", TestContext.Current.CancellationToken);
        Assert.Equal(HttpStatusCode.NotFound, unknown.StatusCode);

        // Open event streams are limited, so that other requests are still served.
        var pages = new List<HttpResponseMessage>();
        for (var i = 0; i < 64; i++)
            pages.Add(await client.GetAsync(url + "events", HttpCompletionOption.ResponseHeadersRead, limit.Token));
        Assert.Equal(Monitoring.Driver.DashboardPage.MaxConnectedDashboards - 1, pages.Count(static p => p.IsSuccessStatusCode));
        Assert.StartsWith("{", await client.GetStringAsync(url + "state.json", limit.Token), StringComparison.Ordinal);
        pages.ForEach(static p => p.Dispose());
    }

    [Fact]
    public async Task A_port_in_use_is_reported()
    {
        using var other = new System.Net.Sockets.TcpListener(IPAddress.Loopback, 0);
        other.Start();
        var port = $"{((IPEndPoint)other.LocalEndpoint).Port}";
        await using var ui = ToolProcess.Mosaik("ui", "--network", "e2e-ui-port", "--listen", "127.0.0.1:0", "--port", port);
        Assert.Equal(1, await ui.ExitAsync());
        Assert.Contains($"cannot listen on port {port}", ui.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_browser_shows_a_change_on_another_node_and_escapes_markup()
    {
        Assert.SkipWhen(Browser.Path is null, "needs a browser: apt-get install chromium");
        const string network = "e2e-ui-browser";
        await using var first = ToolProcess.Mosaik("bootstrap", "--network", network, "--listen", "127.0.0.1:0", "--tag", Markup);
        var address = await first.AddressAsync();
        await using var member = ToolProcess.Mosaik(
            "map", "watch", "prices", "--member", "--wait", "300s", "--network", network, "--listen", "127.0.0.1:0", "--peer", address);
        await member.AddressAsync();
        await using var ui = ToolProcess.Mosaik(
            "ui", "--network", network, "--listen", "127.0.0.1:0", "--peer", address);
        await ui.LinesAsync(1);
        await using var browser = await Browser.OpenAsync(ui.Output.Trim() + "#data");
        const string items = "document.querySelector('#group-list [data-label=Items]').textContent";
        await browser.UntilAsync(items, text => text == "0");
        await using var write = ToolProcess.Mosaik(
            "map", "set", "prices", "ETH", "1", "--network", network, "--listen", "127.0.0.1:0", "--peer", address, "--wait", "300s");
        Assert.Equal(0, await write.ExitAsync());
        await browser.UntilAsync(items, text => text == "1");
        await browser.UntilAsync("location.hash = '#nodes', document.body.textContent", text => text.Contains(Markup, StringComparison.Ordinal));
        await browser.UntilAsync("'bold: ' + [...document.querySelectorAll('b')].filter(b => b.textContent === 'not bold').length", text => text == "bold: 0");
    }
}

/// <summary>A headless Chromium with one page, controlled through the DevTools protocol.</summary>
internal sealed class Browser : IAsyncDisposable
{
    private readonly Process _process;
    private readonly string _profile;
    private readonly System.Net.WebSockets.ClientWebSocket _socket = new();
    private int _lastRequestId;

    private Browser(Process process, string profile) => (_process, _profile) = (process, profile);

    /// <summary>The browser's executable, or null if none is installed.</summary>
    public static string? Path { get; } = new[] { "/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome" }.FirstOrDefault(File.Exists);

    public static async Task<Browser> OpenAsync(string url)
    {
        var profile = Directory.CreateTempSubdirectory("mosaik-browser-").FullName;
        var start = new ProcessStartInfo(
            Path!, // the test is skipped without it
            [
                "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", "--disable-background-networking",
                "--disable-component-update", "--disable-sync", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                "--remote-debugging-port=0", $"--user-data-dir={profile}", url,
            ])
        {
            RedirectStandardError = true,
            RedirectStandardOutput = true,
        };
        var browser = new Browser(Process.Start(start)!, profile); // it exists
        await browser.ConnectAsync(url);
        return browser;
    }

    /// <summary>Waits until an expression has a value that a test accepts.</summary>
    public async Task UntilAsync(string expression, Predicate<string> accepts)
    {
        var began = Stopwatch.GetTimestamp();
        while (true)
        {
            var value = await EvaluateAsync(expression);
            if (accepts(value))
                return;
            Assert.True(Stopwatch.GetElapsedTime(began) < BusyMachine.Timeout, $"the page has still:\n{value}");
            await Task.Delay(100);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _socket.Dispose();
        _process.Kill(entireProcessTree: true);
        await _process.WaitForExitAsync();
        _process.Dispose();
        try
        {
            Directory.Delete(_profile, recursive: true);
        }
        catch (IOException)
        {
            // A process of the browser still writes; the folder is a temporary one.
        }
    }

    private async Task ConnectAsync(string url)
    {
        const string mark = "DevTools listening on ws://";
        string? line;
        do
            line = await _process.StandardError.ReadLineAsync().WaitAsync(BusyMachine.Timeout);
        while (line?.StartsWith(mark, StringComparison.Ordinal) == false);
        Assert.NotNull(line);
        _ = _process.StandardError.ReadToEndAsync(); // drain the pipes, so that the browser never blocks
        _ = _process.StandardOutput.ReadToEndAsync();
        using var client = new HttpClient();
        var began = Stopwatch.GetTimestamp();
        while (true)
        {
            using var pages = JsonDocument.Parse(await client.GetStringAsync($"http://{line[mark.Length..].Split('/')[0]}/json/list"));
            var page = pages.RootElement.EnumerateArray().FirstOrDefault(p => p.GetProperty("url").GetString() == url);
            if (page.ValueKind == JsonValueKind.Object)
            {
                await _socket.ConnectAsync(new Uri(page.GetProperty("webSocketDebuggerUrl").GetString()!), default); // every page has one
                return;
            }

            Assert.True(Stopwatch.GetElapsedTime(began) < BusyMachine.Timeout, "the browser has not opened the page");
            await Task.Delay(100);
        }
    }

    private async Task<string> EvaluateAsync(string expression)
    {
        var id = ++_lastRequestId;
        var question = $$$"""{"id":{{{id}}},"method":"Runtime.evaluate","params":{"expression":{{{JsonSerializer.Serialize(expression)}}} }}""";
        await _socket.SendAsync(System.Text.Encoding.UTF8.GetBytes(question), System.Net.WebSockets.WebSocketMessageType.Text, true, default);
        while (true)
        {
            using var message = new MemoryStream();
            var buffer = new byte[16 * 1024];
            System.Net.WebSockets.WebSocketReceiveResult part;
            do
            {
                part = await _socket.ReceiveAsync(buffer, default).WaitAsync(BusyMachine.Timeout);
                message.Write(buffer, 0, part.Count);
            }
            while (!part.EndOfMessage);
            using var answer = JsonDocument.Parse(message.ToArray());
            if (!answer.RootElement.TryGetProperty("id", out var of) || of.GetInt32() != id)
                continue; // an event

            // There is no value while the page has no body yet, or is being replaced.
            return answer.RootElement.TryGetProperty("result", out var result) && result.TryGetProperty("result", out var evaluated)
                && evaluated.TryGetProperty("value", out var value) ? value.GetString() ?? "" : "";
        }
    }
}
