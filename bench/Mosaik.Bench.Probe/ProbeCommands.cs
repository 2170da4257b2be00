using System.Diagnostics;
using System.Globalization;
using Mosaik.Collections;
using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Bench.Probe;

/// <summary>
/// Runs the input lines of the Rust node (tests/interop/README.md) that benchmark V1 uses, with the default options. A node has at most one
/// group, map, stream and function.
/// </summary>
internal sealed class ProbeCommands(Network network)
{
    private Group<CounterCommand, CounterQuery, long>? _group;
    private Map<string, ulong>? _map;
    private Producer<string>? _producer;
    private Caller<string, string>? _caller;

    private Group<CounterCommand, CounterQuery, long> Group => _group ?? throw new InvalidOperationException("Send 'join' first.");

    private Map<string, ulong> Map => _map ?? throw new InvalidOperationException("Send 'open' first.");

    public async Task RunAsync(string line)
    {
        try
        {
            await ExecuteAsync(line.Split(' '));
            Console.WriteLine($"done {line}");
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            Console.WriteLine($"failed {line}: {e.Message}");
        }
    }

    private static int Parse(string number) => int.Parse(number, CultureInfo.InvariantCulture);

    private async Task ExecuteAsync(string[] words)
    {
        switch (words)
        {
            case ["sync", var address]:
                await network.SyncWithAsync(EndpointAddress.Parse(address));
                break;
            case ["join", var key]:
                _group = network.Groups.Join(GroupKey.FromSecret(key), static () => new Counter());
                await _group.When.Online();
                break;
            case ["status"]:
                Console.WriteLine($"status is_leader={(Group.Leader == network.Local.Id ? "true" : "false")}");
                break;
            case ["load", var count]:
                await LoadAsync(Parse(count));
                break;
            case ["query", "strong"]:
                Console.WriteLine($"value {(await Group.QueryAsync(default, Consistency.Strong)).Result}");
                break;
            case ["open", "map", var name]:
                _map = network.Collections.Map<string, ulong>(name);
                await _map.When.Online();
                break;
            case ["fill", _, var count, var first]:
                await Map.SetManyAsync(Enumerable.Range(Parse(first), Parse(count)).Select(static i => KeyValuePair.Create($"k{i}", (ulong)i)));
                break;
            case ["dump", var name]:
                Console.WriteLine($"dump {name} count={Map.Count}");
                break;
            case ["serve", var name]:
                _ = network.Functions.Serve(new FunctionDefinition<string, string>(name), static (request, _) => ValueTask.FromResult(request));
                break;
            case ["handlers", var name, var count]:
                _caller = network.Functions.Caller(new FunctionDefinition<string, string>(name));
                await _caller.When.Available().AtLeast(Parse(count));
                break;
            case ["calls", _, var seconds, var callers, var bytes]:
                await CallAsync(TimeSpan.FromSeconds(double.Parse(seconds, CultureInfo.InvariantCulture)), Parse(callers), new string('x', Parse(bytes)));
                break;
            case ["produce", var name]:
                _producer = network.Streams.Produce<string>(name);
                await _producer.When.Subscribed();
                break;
            case ["burst", _, var count, var bytes]:
                await WriteAsync(Parse(count), new string('x', Parse(bytes)));
                break;
            case ["consume", var name, var interval]:
                await ConsumeAsync(name, Parse(interval));
                break;
            default:
                throw new ArgumentException("The command is unknown.", nameof(words));
        }
    }

    private async Task LoadAsync(int count)
    {
        for (var i = 0; i < count; i++)
            await Group.ExecuteAsync(new CounterCommand.Increment(1));
    }

    private async Task CallAsync(TimeSpan duration, int callers, string request)
    {
        var caller = _caller ?? throw new InvalidOperationException("Send 'handlers' first.");
        var watch = Stopwatch.StartNew();
        var counts = await Task.WhenAll(Enumerable.Range(0, callers).Select(async _ =>
        {
            var count = 0L;
            for (; watch.Elapsed < duration; count++)
            {
                if (await caller.CallAsync(request) != request)
                    throw new InvalidDataException("The response differs from the request.");
            }

            return count;
        }));
        Console.WriteLine($"called count={counts.Sum()} failed=0 rate={counts.Sum() / watch.Elapsed.TotalSeconds:F0}/s");
    }

    private async Task WriteAsync(int count, string message)
    {
        var producer = _producer ?? throw new InvalidOperationException("Send 'produce' first.");
        for (var i = 0; i < count; i++)
            await producer.WriteAsync(message);
    }

    private async Task ConsumeAsync(string name, int interval)
    {
        var count = 0L;
        await foreach (var message in network.Streams.Consume<string>(name))
        {
            if (++count % interval == 0)
                Console.WriteLine($"got {name} #{count} {message}");
        }
    }
}
