using System.Diagnostics.Metrics;
using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using Mosaik.Diagnostics;
using Mosaik.Diagnostics.Http;
using Mosaik.Diagnostics.Prometheus;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Diagnostics;

/// <summary>Metrics over HTTP, as a collector reads them, on loopback.</summary>
public sealed partial class PrometheusTests
{
    private static readonly IPEndPoint AnyPort = new(IPAddress.Loopback, 0);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public void Label_sets_beyond_the_limit_use_no_memory()
    {
        using var meter = new System.Diagnostics.Metrics.Meter("limit");
        var family = new MetricFamily(meter.CreateCounter<long>("test"));
        var labels = Enumerable.Range(0, 2 * MetricFamily.MaxSeries).Select(static i => new KeyValuePair<string, object?>("id", i)).ToArray();
        for (var i = 0; i < MetricFamily.MaxSeries; i++)
            family.Record(1, labels.AsSpan(i, 1));
        var before = GC.GetAllocatedBytesForCurrentThread();
        for (var i = MetricFamily.MaxSeries; i < labels.Length; i++)
            family.Record(1, labels.AsSpan(i, 1));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 4 * MetricFamily.MaxSeries); // an empty list has 32 bytes
    }

    [Fact]
    public async Task A_collector_reads_what_the_node_records()
    {
        await using var node = await StartAsync("prometheus-1", AnyPort);
        await using var group = node.Groups.Join(GroupKey.FromSecret("g"));
        await group.When.Online().WaitAsync(Cancel);
        using var client = new HttpClient();
        using var answer = await client.GetAsync($"http://{node.PrometheusEndpoint}/metrics", Cancel);
        Assert.Equal("text/plain; version=0.0.4; charset=utf-8", answer.Content.Headers.ContentType!.ToString());
        var text = await answer.Content.ReadAsStringAsync(Cancel);

        var known = MetricTable.Read().Keys.Select(static name => name.Replace('.', '_')).ToHashSet();
        var lines = text.TrimEnd('\n').Split('\n');
        Assert.All(lines, line => Assert.Matches(Line(), line));
        var samples = lines.Where(static l => l[0] != '#').ToArray();
        Assert.All(samples, line => Assert.Contains(line.Split('{')[0], known));
        Assert.All(samples, line => Assert.Contains($"network=\"{node.NetworkId:S}\"", line, StringComparison.Ordinal));
        Assert.Contains($"mosaik_groups_active{{network=\"{node.NetworkId:S}\"}} 1", samples);
        Assert.Contains($"mosaik_groups_raft_voters{{network=\"{node.NetworkId:S}\",group=\"{group.Id:S}\",name=\"{group.Id.Name}\"}} 1", samples);
        Assert.Contains("# TYPE mosaik_groups_active gauge", lines);
        Assert.Contains("# TYPE mosaik_groups_raft_elections counter", lines);
    }

    [Fact]
    public async Task Every_counter_is_there_before_its_first_event()
    {
        using var meters = new OneMeter(); // a separate meter, because nodes of other tests have instruments that this node lacks
        await using var node = await ProtocolNode.StartAsync(
            "prometheus-9", new NetworkOptions { BindAddresses = [AnyPort], PrometheusEndpoint = AnyPort, MeterFactory = meters }, Cancel);
        await using var producer = node.Streams.Produce<int>("out");
        await using var consumer = node.Streams.Consume<int>("in");
        await using var map = node.Collections.Map<int, int>("map");
        var text = await ReadAsync(node.PrometheusEndpoint!);
        var counters = new List<string>();
        using var listener = new MeterListener
        {
            InstrumentPublished = (instrument, _) =>
            {
                if (instrument is Counter<long> && instrument.Meter == MosaikDiagnostics.GetMeter(meters))
                    counters.Add(instrument.Name.Replace('.', '_'));
            },
        };
        listener.Start();
        Assert.Contains("mosaik_groups_raft_rollbacks", counters);
        Assert.All(counters, name => Assert.Contains($"\n{name}{{", text, StringComparison.Ordinal));
        Assert.Contains($"mosaik_discovery_catalog_size{{network=\"{node.NetworkId:S}\"}} 0", text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("localhost:9464", 200), InlineData("[::1]:9464", 200), InlineData("host.docker.internal:9464", 200), InlineData("shop-1", 200)]
    [InlineData("rebound.example:9464", 421), InlineData("127.0.0.1.example", 421)]
    public async Task A_loopback_endpoint_rejects_host_names_that_allow_dns_rebinding(string host, int status)
    {
        await using var node = await StartAsync("prometheus-10", AnyPort);
        using var client = new HttpClient();
        client.DefaultRequestHeaders.Host = host;
        using var answer = await client.GetAsync($"http://{node.PrometheusEndpoint}/metrics", Cancel);
        Assert.Equal(status, (int)answer.StatusCode);
    }

    [Fact]
    public async Task Long_lived_connections_are_evicted_for_a_new_request()
    {
        var arrived = new CountdownEvent(HttpResponder.MaxConnections);
        using var counting = arrived;
        await using var responder = new HttpResponder(AnyPort, async (exchange, end) =>
        {
            if (exchange.Path == "/stay")
            {
                arrived.Signal();
                await Task.Delay(Timeout.Infinite, end);
            }

            await exchange.RespondAsync("200 OK", "text/plain", "here"u8.ToArray(), "", end);
        });
        using var client = new HttpClient();
        var staying = Enumerable.Range(0, HttpResponder.MaxConnections).Select(_ => new TcpClient()).ToArray();
        foreach (var caller in staying)
        {
            await caller.ConnectAsync(responder.LocalEndPoint, Cancel);
            await caller.GetStream().WriteAsync("GET /stay HTTP/1.1\r\n\r\n"u8.ToArray(), Cancel);
        }

        await Task.Run(() => arrived.Wait(Cancel), Cancel);
        using var silent = new TcpClient();
        await silent.ConnectAsync(responder.LocalEndPoint, Cancel);
        Assert.Equal("here", await client.GetStringAsync($"http://{responder.LocalEndPoint}/", Cancel));
        Assert.Equal(0, await silent.GetStream().ReadAsync(new byte[1], Cancel));
        Assert.Single(staying, static caller => caller.Client.Poll(0, SelectMode.SelectRead)); // evicted for the silent client, which the request evicted
        Array.ForEach(staying, static caller => caller.Dispose());
    }

    [Fact]
    public async Task Metrics_of_a_closed_collection_are_removed()
    {
        await using var node = await StartAsync("prometheus-8", AnyPort);
        var map = node.Collections.Map<int, int>("left");
        await map.When.Online().WaitAsync(Cancel);
        await map.SetAsync(1, 1, Cancel);
        var shown = Regex.Match(await ReadAsync(node.PrometheusEndpoint!), """mosaik_collections_map_size\{[^}]*(group="[^"]+")""");
        Assert.True(shown.Success);
        await map.DisposeAsync();
        Assert.DoesNotContain(shown.Groups[1].Value, await ReadAsync(node.PrometheusEndpoint!), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Networks_of_a_process_share_an_address_and_free_it()
    {
        var first = await StartAsync("prometheus-2", AnyPort);
        var at = first.PrometheusEndpoint!;
        await using var second = await StartAsync("prometheus-3", at);
        var both = await ReadAsync(at);
        Assert.Contains($"{first.NetworkId:S}", both, StringComparison.Ordinal);
        Assert.Contains($"{second.NetworkId:S}", both, StringComparison.Ordinal);
        await first.DisposeAsync();
        var left = await ReadAsync(at);
        Assert.DoesNotContain($"{first.NetworkId:S}", left, StringComparison.Ordinal);
        Assert.Contains($"{second.NetworkId:S}", left, StringComparison.Ordinal);
        await second.DisposeAsync();
        await using var third = await StartAsync("prometheus-4", at);
        Assert.Contains($"{third.NetworkId:S}", await ReadAsync(at), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_that_waits_for_the_port_runs_and_takes_it_when_it_is_free()
    {
        using var other = new TcpListener(AnyPort);
        other.Start();
        var at = (IPEndPoint)other.LocalEndpoint;
        var log = new ListLogger();
        await using var node = await ProtocolNode.StartAsync(
            "prometheus-11",
            new NetworkOptions { BindAddresses = [AnyPort], PrometheusEndpoint = at, WaitForPrometheusEndpoint = true, LoggerFactory = log },
            Cancel);
        lock (log.Lines)
            Assert.Single(log.Lines, static l => l.Id == 1050);
        node.Streams.Produce<string>();
        other.Stop();
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        while (await pace.WaitForNextTickAsync(limit.Token))
        {
            try
            {
                Assert.Contains($"producers_active{{network=\"{node.NetworkId:S}\"}} 1", await ReadAsync(at), StringComparison.Ordinal);
                return;
            }
            catch (Exception error) when (error is HttpRequestException or SocketException)
            {
                // Nobody listens yet.
            }
        }
    }

    [Fact]
    public async Task An_address_in_use_fails_the_start()
    {
        using var other = new TcpListener(AnyPort);
        other.Start();
        var taken = (IPEndPoint)other.LocalEndpoint;
        var error = await Assert.ThrowsAsync<MetricsEndpointException>(() => StartAsync("prometheus-5", taken));
        Assert.Equal(taken, error.EndPoint);
        Assert.Contains(taken.ToString(), error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("POST / HTTP/1.1\r\nHost: x\r\n\r\n", "HTTP/1.1 405 ")]
    [InlineData("nonsense\r\n\r\n", "HTTP/1.1 400 ")]
    [InlineData("GET nothing HTTP/1.1\r\n\r\n", "HTTP/1.1 400 ")]
    [InlineData("HEAD / HTTP/1.0\r\n\r\n", "HTTP/1.1 200 ")]
    public async Task Malformed_and_non_GET_requests_get_a_response(string request, string begin)
    {
        await using var node = await StartAsync("prometheus-6", AnyPort);
        Assert.StartsWith(begin, await SendAsync(node.PrometheusEndpoint!, request), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_unterminated_request_is_rejected_at_the_size_limit()
    {
        await using var node = await StartAsync("prometheus-7", AnyPort);
        Assert.StartsWith("HTTP/1.1 400 ", await SendAsync(node.PrometheusEndpoint!, "GET / HTTP/1.1\r\n" + new string('x', 16 * 1024 - 16)), StringComparison.Ordinal);
    }

    [GeneratedRegex("""^(# (HELP|TYPE) mosaik_[a-z_]+ .+|mosaik_[a-z_]+\{([a-z]+="[^"]*",?)+\} -?[0-9.E+-]+)$""")]
    private static partial Regex Line();

    /// <summary>Starts a node with a producer, so that it has metrics.</summary>
    private static async Task<Network> StartAsync(string name, IPEndPoint metrics)
    {
        var node = await ProtocolNode.StartAsync(
            NetworkId.From(name), new NetworkOptions { BindAddresses = [AnyPort], PrometheusEndpoint = metrics }, Cancel);
        node.Streams.Produce<string>();
        return node;
    }

    private static async Task<string> ReadAsync(IPEndPoint at)
    {
        using var client = new HttpClient();
        return await client.GetStringAsync($"http://{at}/", Cancel);
    }

    private static async Task<string> SendAsync(IPEndPoint at, string request)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(at, Cancel);
        await client.GetStream().WriteAsync(System.Text.Encoding.ASCII.GetBytes(request), Cancel);
        using var reader = new StreamReader(client.GetStream());
        return await reader.ReadToEndAsync(Cancel);
    }
}
