using System.Diagnostics;
using System.Net.Sockets;
using System.Text;
using CsCheck;
using Microsoft.Extensions.Time.Testing;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Tests;

public sealed class HttpTests
{
    private static readonly RelayHttpService Service = new(null, 3478, static () => "{}");

    [Theory]
    [InlineData("iroh-relay-v1", "iroh-relay-v1"), InlineData("iroh-relay-v2", "iroh-relay-v2")]
    [InlineData("iroh-relay-v2,iroh-relay-v1", "iroh-relay-v2"), InlineData("iroh-relay-v2, iroh-relay-v1", "iroh-relay-v2")]
    [InlineData("iroh-relay-v1, iroh-relay-v2", "iroh-relay-v2"), InlineData("iroh-relay-v1 iroh-relay-v3", "iroh-relay-v1")]
    [InlineData("x,iroh-relay-v1 , y", "iroh-relay-v1"), InlineData("iroh-relay-v1\r\nSec-WebSocket-Protocol: iroh-relay-v2", "iroh-relay-v2")]
    public void The_newest_protocol_is_chosen(string offered, string chosen)
    {
        var answer = Answer(Upgrade(offered, "websocket"));
        Assert.Equal(chosen, answer.Protocol);
        var text = Encoding.ASCII.GetString(answer.Serialize(closeConnection: false, includeBody: true));
        Assert.StartsWith("HTTP/1.1 101 Switching Protocols\r\n", text, StringComparison.Ordinal);
        Assert.Contains($"Sec-WebSocket-Protocol: {chosen}\r\n", text, StringComparison.Ordinal);
        Assert.Contains("Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n", text, StringComparison.Ordinal); // RFC 6455 §1.3
        Assert.DoesNotContain("Content-Length", text, StringComparison.Ordinal);
    }

    [Theory, InlineData("WebSocket"), InlineData("WEBSOCKET"), InlineData("h2c, websocket")]
    public void The_upgrade_header_is_case_insensitive(string upgrade) => Assert.NotNull(Answer(Upgrade("iroh-relay-v1", upgrade)).Protocol);

    [Theory]
    [InlineData("GET /relay HTTP/1.1\r\n\r\n", "426"), InlineData("GET /nothing HTTP/1.1\r\n\r\n", "404"), InlineData("POST /ping HTTP/1.1\r\n\r\n", "405")]
    [InlineData("GET /ping?x=1 HTTP/1.1\r\n\r\n", "200"), InlineData("GET / HTTP/1.0\r\n\r\n", "200"), InlineData("GET /robots.txt HTTP/1.1\r\n\r\n", "200")]
    public void Other_requests_are_answered(string request, string status) => Assert.StartsWith(status, Answer(request).Status, StringComparison.Ordinal);

    [Fact]
    public void An_upgrade_needs_a_protocol_and_a_key()
    {
        Assert.StartsWith("400", Answer(Upgrade("chat", "websocket")).Status, StringComparison.Ordinal);
        Assert.StartsWith("400", Answer(Upgrade("iroh-relay-v1", "websocket").Replace("dGhl", "", StringComparison.Ordinal)).Status, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Authorization: Bearer a b", "", true), InlineData("authorization: bearer a b", "", true), InlineData("X: y", "?x&token=a%20b", true)]
    [InlineData("X: y", "", false), InlineData("X: y", "?token=a", false), InlineData("Authorization: Basic a b", "", false)]
    public void A_token_is_accepted_in_a_header_or_the_query_string(string header, string query, bool isAllowed)
    {
        var request = Upgrade("iroh-relay-v1", "websocket").Replace("/relay", "/relay" + query, StringComparison.Ordinal);
        var answer = new RelayHttpService("a b", null, static () => "").Handle(Read(request.Replace("\r\n\r\n", $"\r\n{header}\r\n\r\n", StringComparison.Ordinal)));
        Assert.Equal(isAllowed, answer.Protocol is not null);
        Assert.Equal(isAllowed, !answer.Status.StartsWith("401", StringComparison.Ordinal));
    }

    [Theory, InlineData("abc.D-1_", "response abc.D-1_"), InlineData("<script>", null), InlineData("", null)]
    public void Only_a_well_formed_challenge_header_is_echoed(string challenge, string? response)
    {
        var answer = Answer($"GET /generate_204 HTTP/1.1\r\nX-Iroh-Challenge: {challenge}\r\n\r\n");
        Assert.StartsWith("204", answer.Status, StringComparison.Ordinal);
        Assert.Equal(response, answer.Headers.FirstOrDefault(static h => h.Name == "X-Iroh-Response").Value);
    }

    [Theory]
    [InlineData("GET /ping\r\n\r\n"), InlineData("GET ping HTTP/1.1\r\n\r\n"), InlineData("GET /a b HTTP/1.1\r\n\r\n"), InlineData("\r\n\r\n")]
    [InlineData("GET / HTTP/1.1\r\nno colon\r\n\r\n"), InlineData("GET / HTTP/1.1\r\nHost : x\r\n\r\n"), InlineData("GET / HTTP/1.1\r\n folded: x\r\n\r\n")]
    public void Malformed_requests_are_refused(string request) => Assert.Null(RelayHttpRequest.Read(Encoding.ASCII.GetBytes(request)));

    [Fact, Slow]
    public void Mutated_requests_are_handled_safely()
    {
        var request = Encoding.ASCII.GetBytes(Upgrade("iroh-relay-v2, iroh-relay-v1", "websocket") + "\r\n\r\n");
        Gen.Select(Gen.Int[0, request.Length - 1], Gen.Byte).Array[1, 6].ForAll(
            changes =>
            {
                byte[] changed = [.. request];
                foreach (var (at, value) in changes)
                    changed[at] = value;
                var end = RelayHttpRequest.FindHeadEnd(changed);
                if (end > 0 && RelayHttpRequest.Read(changed.AsSpan(0, end)) is { } read)
                    Assert.StartsWith("HTTP/1.1 ", Encoding.ASCII.GetString(Service.Handle(read).Serialize(read.ClosesConnection, includeBody: true)), StringComparison.Ordinal);
            },
            iterations: 100_000);
    }

    [Fact]
    public async Task A_keep_alive_connection_stays_open_until_it_is_idle()
    {
        var clock = new FakeTimeProvider();
        await using var relay = await RelayServer.StartAsync(RelayServerTests.Options with { TimeProvider = clock });
        using var client = new TcpClient();
        await client.ConnectAsync(relay.EndPoints[0]);
        var stream = client.GetStream();
        using var reader = new StreamReader(stream, Encoding.ASCII);
        for (var i = 0; i < 3; i++)
        {
            await stream.WriteAsync("GET /ping HT"u8.ToArray());
            await stream.WriteAsync("TP/1.1\r\n\r\n"u8.ToArray());
            Assert.Equal("HTTP/1.1 200 OK", await reader.ReadLineAsync().WaitAsync(BusyMachine.Timeout));
            while (await reader.ReadLineAsync().WaitAsync(BusyMachine.Timeout) is not "")
            {
            }

            clock.Advance(TimeSpan.FromMinutes(2));
        }

        await AdvanceUntilClosedAsync(reader, clock, TimeSpan.FromMinutes(2));
    }

    [Fact]
    public async Task A_connection_without_a_request_times_out()
    {
        var clock = new FakeTimeProvider();
        await using var relay = await RelayServer.StartAsync(RelayServerTests.Options with { TimeProvider = clock });
        using var client = new TcpClient();
        await client.ConnectAsync(relay.EndPoints[0]);
        using var reader = new StreamReader(client.GetStream(), Encoding.ASCII);
        await AdvanceUntilClosedAsync(reader, clock, TimeSpan.FromSeconds(11));
    }

    [Fact]
    public async Task Oversized_request_headers_close_the_connection()
    {
        await using var relay = await RelayServer.StartAsync(RelayServerTests.Options);
        using var client = new TcpClient();
        await client.ConnectAsync(relay.EndPoints[0]);
        try
        {
            await client.GetStream().WriteAsync(new byte[RelayHttpRequest.MaxLength + 1]);
            Assert.Equal(0, await client.GetStream().ReadAsync(new byte[1]).AsTask().WaitAsync(BusyMachine.Timeout));
        }
        catch (IOException)
        {
            // The connection was reset, because the relay closed it with unread data.
        }
    }

    [Fact]
    public async Task Curl_reads_all_pages()
    {
        await using var relay = await RelayServer.StartAsync(RelayServerTests.Options with { AddressPort = 0 });
        var url = RelayServerTests.UrlOf(relay);
        Assert.Equal("""{"status":"ok","connections":1,"nodes":0}""", await CurlAsync(url + "healthz")); // counts curl's connection
        var ping = await CurlAsync("-i", url + "ping");
        Assert.StartsWith("HTTP/1.1 200 OK\r\nAccess-Control-Allow-Origin: *\r\n", ping, StringComparison.Ordinal);
        Assert.Contains($"Mosaik-Address-Port: {relay.AddressPort}\r\n", ping, StringComparison.Ordinal);
        Assert.Contains("response c1", await CurlAsync("-i", "-H", "X-Iroh-Challenge: c1", url + "generate_204"), StringComparison.Ordinal);
        Assert.Contains("Content-Length: ", await CurlAsync("-I", url.ToString()), StringComparison.Ordinal); // HEAD
        Assert.Contains("405", await CurlAsync("-i", "-d", "x=1", url + "ping"), StringComparison.Ordinal);
        Assert.Contains("426", await CurlAsync("-i", url + "relay"), StringComparison.Ordinal);
    }

    /// <summary>Advances time repeatedly until the relay closes the connection, because the relay may not have started its timer yet.</summary>
    private static async Task AdvanceUntilClosedAsync(StreamReader reader, FakeTimeProvider clock, TimeSpan step)
    {
        var end = reader.ReadLineAsync();
        while (!end.IsCompleted)
        {
            clock.Advance(step);
            await Task.WhenAny(end, Task.Delay(10));
        }

        Assert.Null(await end);
    }

    private static async Task<string> CurlAsync(params string[] arguments)
    {
        var start = new ProcessStartInfo("curl", ["--silent", "--show-error", "--noproxy", "*", .. arguments]) { RedirectStandardOutput = true };
        Process? curl = null;
        try
        {
            curl = Process.Start(start);
        }
        catch (System.ComponentModel.Win32Exception)
        {
            Assert.Skip("curl is not installed");
        }

        using (curl)
        {
            var output = await curl!.StandardOutput.ReadToEndAsync().WaitAsync(BusyMachine.Timeout); // started, or skipped
            await curl.WaitForExitAsync().WaitAsync(BusyMachine.Timeout);
            Assert.Equal(0, curl.ExitCode);
            return output;
        }
    }

    private static string Upgrade(string protocols, string upgrade) =>
        $"GET /relay HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: {upgrade}\r\nSec-WebSocket-Version: 13\r\n"
        + $"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: {protocols}\r\n\r\n";

    private static RelayHttpRequest Read(string request)
    {
        var bytes = Encoding.ASCII.GetBytes(request);
        Assert.Equal(bytes.Length, RelayHttpRequest.FindHeadEnd(bytes));
        return RelayHttpRequest.Read(bytes) ?? throw new InvalidOperationException("It is no request.");
    }

    private static RelayHttpResponse Answer(string request) => Service.Handle(Read(request));
}
