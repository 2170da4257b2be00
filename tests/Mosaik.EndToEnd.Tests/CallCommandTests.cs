using System.Net;
using Mosaik.Functions;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests;

/// <summary><c>mosaik call</c> against a real node.</summary>
public sealed class CallCommandTests
{
    [Theory, Slow, InlineData(false), InlineData(true)]
    public async Task A_function_is_called_with_JSON_in_either_format(bool isJson)
    {
        await using var node = await ProtocolNode.StartAsync(
            "calls", new NetworkOptions { Format = isJson ? DatumFormat.Json() : DatumFormat.Postcard, BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] });
        var runs = 0;
        await using var ping = node.Functions.Serve(new FunctionDefinition<ValueTuple, int>("runs"), (_, _) => Volatile.Read(ref runs));
        await using var quote = node.Functions.Serve(new FunctionDefinition<Order, string, Order>("quote"), (order, _) =>
        {
            Interlocked.Increment(ref runs);
            return order.Count > 0 ? $"{order.Item}\u202e" : throw new FunctionException<Order>(order);
        });

        var success = await RunAsync("call", "quote", """{"Item": "ж", "Count": 2}""");
        var error = await RunAsync("call", "quote", """{"Item": "a", "Count": 0}""", "--json");
        var invalid = await RunAsync("call", "quote", """{"Item": "a", "Count": "many"}""");

        Assert.True(success is { ExitCode: 0, Output: "\"ж\\u202E\"\n" }, success.ToString());
        Assert.Equal((1, """{"error":{"Item":"a","Count":0}}""" + "\n"), (error.ExitCode, error.Output));
        Assert.Equal((1, ""), (invalid.ExitCode, invalid.Output));
        Assert.Matches("was not called.*Count", invalid.Errors);
        Assert.Equal("2\n", (await RunAsync("call", "runs")).Output);

        Task<ToolCall> RunAsync(params string[] words) => ToolCall.RunAsync(
            [.. words, "-n", "calls", "-l", "127.0.0.1:0", "-p", node.Local.Address.ToString(), "--wait", "100s", "--timeout", "100s"]);
    }

    public sealed record Order(string Item, int Count);
}
