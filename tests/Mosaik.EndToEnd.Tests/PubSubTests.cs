using System.Net;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Publishes the lines of a real file between processes over UDP.</summary>
[Slow]
public sealed class PubSubTests
{
    [Fact]
    public async Task Two_hundred_thousand_lines_arrive_whole_and_in_order_at_two_subscribers()
    {
        const int lines = 200_000;
        var (file, sha256) = RealText.Take(lines);
        await using var first = Subscribe("--count", $"{lines}");
        await using var second = Subscribe("--count", $"{lines}");
        await using var publisher = ToolProcess.Mosaik(
            "pub", "--network", "e2e-lines", "--stream", "lines", "--wait-for", "2",
            "--peer", await first.AddressAsync(), "--peer", await second.AddressAsync());
        await publisher.FeedAsync(file);

        Assert.Equal(0, await publisher.ExitAsync());
        Assert.Equal(0, await first.ExitAsync());
        Assert.Equal(0, await second.ExitAsync());
        Assert.Equal(sha256, first.Sha256);
        Assert.Equal(sha256, second.Sha256);

        static ToolProcess Subscribe(params string[] more) =>
            ToolProcess.Mosaik(["sub", "--network", "e2e-lines", "--stream", "lines", .. more]);
    }

    [Fact]
    public async Task A_subscriber_prints_json_messages_of_any_type()
    {
        await using var node = await ProtocolNode.StartAsync("e2e-json", new NetworkOptions { BindAddresses = [new(IPAddress.Loopback, 0)], SharesStatus = false });
        Assert.Equal("{\"Key\":\"pump\",\"Value\":21.5}\n", await PrintAsync("readings", KeyValuePair.Create("pump", 21.5), DatumFormat.Json()));
        Assert.Equal("[  1,  2]\n", await PrintAsync<int[]>("indented", [1, 2], DatumFormat.Json(new System.Text.Json.JsonSerializerOptions { WriteIndented = true })));
        Assert.Equal("open\n", await PrintAsync("words", "open", DatumFormat.Json()));
        Assert.Equal("b3Blbg==\n", await PrintAsync("bytes", "open"u8.ToArray(), DatumFormat.Json()));
        Assert.Equal("open\n", await PrintAsync("decoded", "open"u8.ToArray(), DatumFormat.Json(), 0, "--base64"));
        Assert.Contains("a message is not Base64; omit --base64", await PrintAsync("text", "not bytes!", DatumFormat.Json(), 1, "--base64"), StringComparison.Ordinal);

        async Task<string> PrintAsync<T>(string stream, T message, DatumFormat format, int exitCode = 0, params string[] more)
        {
            await using var producer = node.Streams.Produce(stream, new ProducerOptions<T> { Format = format });
            await using var subscriber = ToolProcess.Mosaik(
                ["sub", "--network", "e2e-json", "--stream", stream, "--count", "1", "--listen", "127.0.0.1:0", "--peer", node.Local.Address.ToString(), .. more]);
            var write = producer.WriteAsync(message, TestContext.Current.CancellationToken);
            Assert.Equal(exitCode, await subscriber.ExitAsync());
            await write;
            return exitCode == 0 ? subscriber.Output : subscriber.Errors;
        }
    }

    [Fact]
    public async Task A_subscriber_exits_with_an_explanation_for_typed_postcard_messages()
    {
        await using var node = await ProtocolNode.StartAsync("e2e-typed", new NetworkOptions { BindAddresses = [new(IPAddress.Loopback, 0)] });
        await using var producer = node.Streams.Produce("readings", new ProducerOptions<(int, double)> { Format = DatumFormat.Postcard });
        await using var subscriber = ToolProcess.Mosaik(
            "sub", "--network", "e2e-typed", "--stream", "readings", "--listen", "127.0.0.1:0", "--peer", node.Local.Address.ToString());

        Assert.Equal(1, await subscriber.ExitAsync());
        Assert.Contains("typed postcard messages, which this command cannot print", subscriber.Errors, StringComparison.Ordinal);
        Assert.DoesNotContain("Restore", subscriber.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_subscriber_filters_lines_and_publishers_and_prints_statistics()
    {
        await using var subscriber = ToolProcess.Mosaik(
            "sub", "--network", "e2e-choose", "--stream", "lines", "--from", "b", "--to", "c", "--peer-tag", "news",
            "--count", "2", "--stats", "--queue", "4", "--backoff", "100ms", "--max-backoff", "2s");
        var file = Path.GetTempFileName();
        await File.WriteAllLinesAsync(file, ["a", "b", "bee", "c!", "d"]);
        await using var publisher = ToolProcess.Mosaik(
            "pub", "--network", "e2e-choose", "--stream", "lines", "--text", "--tag", "news", "--stats", "--buffer", "4",
            "--buffer-bytes", "1000", "--max-subscribers", "3", "--lagging", "slow", "--stall", "20s", "--peer", await subscriber.AddressAsync());
        await publisher.FeedAsync(file);
        Assert.Equal(0, await subscriber.ExitAsync());
        Assert.Equal(0, await publisher.ExitAsync());
        Assert.Equal("b\nbee\n", subscriber.Output);
        Assert.Contains("received: 2 lines", subscriber.Errors, StringComparison.Ordinal);
        Assert.Contains("sent: 5 lines, 3 of them to no subscriber", publisher.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_subscriber_exits_when_its_output_pipe_closes()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "uses a shell");
        const string reader = "{ head -n 1; exec <&-; echo reader has gone >&2; }";
        await using var subscriber = ToolProcess.MosaikInto(reader, "sub", "--network", "e2e-head", "--stream", "lines");
        await using var publisher = ToolProcess.Mosaik(
            "pub", "--network", "e2e-head", "--stream", "lines", "--peer", await subscriber.AddressAsync());
        await publisher.WriteLineAsync("one");
        await subscriber.ErrorsContainAsync("reader has gone");
        await publisher.WriteLineAsync("two");
        Assert.Equal(0, await subscriber.ExitAsync());
        Assert.EndsWith("exit code 0", subscriber.Errors, StringComparison.Ordinal);
        Assert.Equal("one\n", subscriber.Output);
    }

    [Fact]
    public async Task A_killed_subscriber_harms_neither_the_other_nor_the_publisher()
    {
        const int lines = 100_000;
        var (file, sha256) = RealText.Take(lines);
        await using var victim = ToolProcess.Mosaik("sub", "--network", "e2e-kill", "--stream", "lines");
        await using var survivor = ToolProcess.Mosaik(
            "sub", "--network", "e2e-kill", "--stream", "lines", "--count", $"{lines}");
        await using var publisher = ToolProcess.Mosaik(
            "pub", "--network", "e2e-kill", "--stream", "lines", "--wait-for", "2",
            "--peer", await victim.AddressAsync(), "--peer", await survivor.AddressAsync());

        // The second half follows the kill, so the victim cannot receive all lines while this test is stalled.
        var input = await File.ReadAllBytesAsync(file);
        var feeding = publisher.WriteAsync(input.AsMemory(0, input.Length / 2));
        await victim.LinesAsync(1000);
        victim.Kill();
        await feeding;
        await publisher.WriteAsync(input.AsMemory(input.Length / 2));
        publisher.CloseInput();

        Assert.Equal(0, await publisher.ExitAsync());
        Assert.Equal(0, await survivor.ExitAsync());
        Assert.Equal(sha256, survivor.Sha256);
        Assert.True(victim.Lines < lines);
    }

    [Fact]
    public async Task The_benchmark_starts_its_own_receiver_and_reports_results()
    {
        // With trace logging, both processes log before the address is printed, and write more than a pipe can buffer.
        await using var bench = ToolProcess.Mosaik(
            new Dictionary<string, string> { ["MOSAIK_LOG"] = "trace" },
            "bench", "streams", "--json", "--size", "200", "--rate", "500", "--duration", "1s", "--network", "e2e-bench");
        Assert.Equal(0, await bench.ExitAsync());
        using var result = System.Text.Json.JsonDocument.Parse(bench.Output);
        var datums = result.RootElement.GetProperty("messages").GetInt64();
        Assert.InRange(datums, 1, 501);
        Assert.True(result.RootElement.GetProperty("p50Us").GetDouble() > 0);
        Assert.True(result.RootElement.GetProperty("senderCpuUs").GetDouble() > 0);
    }

    [Fact]
    public async Task The_benchmark_sends_to_a_receiver_elsewhere()
    {
        await using var receiver = ToolProcess.Mosaik("bench", "streams", "--receive", "--json", "--network", "e2e-bench-2");
        await using var sender = ToolProcess.Mosaik(
            "bench", "streams", "--duration", "1s", "--network", "e2e-bench-2", "--peer", await receiver.AddressAsync());
        Assert.Equal(0, await sender.ExitAsync());
        Assert.Equal(0, await receiver.ExitAsync());
        using var result = System.Text.Json.JsonDocument.Parse(receiver.Output);
        Assert.True(result.RootElement.GetProperty("messages").GetInt64() > 1);
        Assert.False(result.RootElement.TryGetProperty("p50Us", out _));
    }

    [Fact]
    public async Task A_subscriber_finds_a_configured_publisher()
    {
        await using var publisher = ToolProcess.Mosaik("pub", "--network", "e2e-told", "--stream", "lines");
        await using var subscriber = ToolProcess.Mosaik(
            "sub", "--network", "e2e-told", "--stream", "lines", "--count", "2", "--peer", await publisher.AddressAsync());
        await publisher.FeedTextAsync("one\ntwo\n");
        Assert.Equal(0, await subscriber.ExitAsync());
        Assert.Equal("one\ntwo\n", subscriber.Output);
        Assert.Equal(0, await publisher.ExitAsync());
    }

    [Fact]
    public async Task A_subscriber_finds_a_configured_publisher_that_starts_much_later()
    {
        string[] common = ["--network", "e2e-late", "--stream", "lines", "--purge-after", "3s", "--announce-interval", "1s", "--listen"];
        await using var id = ToolProcess.Mosaik("id", "--secret", "a late publisher");
        Assert.Equal(0, await id.ExitAsync());
        using var silent = FreePorts.Silent(FreePorts.Udp(1) + 1); // the publisher binds this port later
        var address = $"{silent.LocalEndPoint}";
        await using var subscriber = ToolProcess.Mosaik(
            ["sub", .. common, "127.0.0.1:0", "--count", "1", "--peer", $"{id.Output.Trim()}@{address}"]);
        await subscriber.ErrorsContainAsync("Cannot reach"); // this takes longer than --purge-after

        silent.Close();
        await using var publisher = ToolProcess.Mosaik(["pub", .. common, address, "--secret", "a late publisher"]);
        await publisher.FeedTextAsync("at last\n");
        Assert.Equal(0, await subscriber.ExitAsync());
        Assert.Equal("at last\n", subscriber.Output);
        Assert.Equal(0, await publisher.ExitAsync());
    }

    [Fact]
    public async Task Json_output_is_one_object_per_line()
    {
        await using var subscriber = ToolProcess.Mosaik(
            "sub", "--network", "e2e-json", "--stream", "lines", "--count", "1", "--json");
        await using var publisher = ToolProcess.Mosaik(
            "pub", "--network", "e2e-json", "--stream", "lines", "--json", "--peer", await subscriber.AddressAsync());
        await publisher.FeedTextAsync("say \"hello\"\n");
        Assert.Equal(0, await subscriber.ExitAsync());
        Assert.Equal(0, await publisher.ExitAsync());
        Assert.Equal("""{"line":"say \"hello\""}""" + "\n", subscriber.Output);
        Assert.Equal("""{"sent":1}""" + "\n", publisher.Output);
    }

    [Fact]
    public async Task Interrupted_nodes_shut_down_gracefully()
    {
        await using var subscriber = ToolProcess.Mosaik("sub", "--network", "e2e-int", "--stream", "lines");
        await using var publisher = ToolProcess.Mosaik(
            "pub", "--network", "e2e-int", "--stream", "lines", "--peer", await subscriber.AddressAsync());
        await publisher.AddressAsync();
        publisher.Interrupt(); // it may still wait for the subscriber
        Assert.Equal(1, await publisher.ExitAsync()); // its input had not ended
        subscriber.Interrupt();
        Assert.Equal(0, await subscriber.ExitAsync());
    }

    [Fact]
    public async Task A_publisher_that_waits_for_input_can_be_interrupted()
    {
        await using var subscriber = ToolProcess.Mosaik("sub", "--network", "e2e-stdin", "--stream", "lines");
        await using var publisher = ToolProcess.Mosaik(
            "pub", "--network", "e2e-stdin", "--stream", "lines", "--peer", await subscriber.AddressAsync());
        await publisher.WriteLineAsync("one line, then silence");
        await subscriber.LinesAsync(1);
        publisher.Interrupt();
        Assert.Equal(1, await publisher.ExitAsync()); // its input had not ended
    }

    [Fact]
    public async Task A_subscriber_whose_output_nobody_reads_can_be_interrupted()
    {
        await using var subscriber = ToolProcess.MosaikUnread("sub", "--network", "e2e-unread", "--stream", "lines");
        await using var publisher = ToolProcess.Mosaik(
            "pub", "--network", "e2e-unread", "--stream", "lines", "--peer", await subscriber.AddressAsync());
        await publisher.WriteLineAsync(new string('x', 1_000_000)); // more than a pipe holds
        await subscriber.FirstByteAsync();
        subscriber.Interrupt();
        Assert.Equal(0, await subscriber.ExitAsync());
    }

    [Fact]
    public async Task Published_escape_sequences_do_not_control_the_terminal()
    {
        await using var publisher = ToolProcess.Mosaik("pub", "--network", "e2e-escape", "--stream", "lines");
        await using var terminal = await Terminal.OpenAsync(
            80, "dotnet", Programs.Tool,
            "sub", "--rust-compatible", "--network", "e2e-escape", "--stream", "lines", "--peer", await publisher.AddressAsync());
        await publisher.WriteLineAsync("\e[2Jcleared");
        await terminal.WaitForTextAsync("[2Jcleared");
    }

    [Fact]
    public async Task A_peer_of_another_network_gets_nothing_and_the_node_lives_on()
    {
        await using var stranger = ToolProcess.Mosaik("sub", "--network", "e2e-other", "--stream", "lines");
        await using var subscriber = ToolProcess.Mosaik("sub", "--network", "e2e-own", "--stream", "lines", "--count", "1");
        await using var publisher = ToolProcess.Mosaik(
            "pub", "--network", "e2e-own", "--stream", "lines",
            "--peer", await stranger.AddressAsync(), "--peer", await subscriber.AddressAsync());
        await publisher.ErrorsContainAsync("network"); // otherwise it can exit before the stranger responds
        await publisher.FeedTextAsync("for my network\n");
        Assert.Equal(0, await publisher.ExitAsync());
        Assert.Equal(0, await subscriber.ExitAsync());
        Assert.Equal("for my network\n", subscriber.Output);
        Assert.Equal(0, stranger.Lines);
    }
}
