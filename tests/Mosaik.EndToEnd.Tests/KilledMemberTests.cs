using System.Net;
using System.Threading.Channels;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.EndToEnd.Tests;

/// <summary>A shared subscription whose members are processes that are killed. The worker's <c>SharingMember</c> records what they handle.</summary>
public sealed class KilledMemberTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const int Messages = 1_000_000, Keys = 1000, Members = 3;

    private readonly string _record = Path.GetTempFileName();
    private readonly List<ToolProcess> _all = [];
    private readonly List<(ToolProcess Process, PeerId Id)> _running = [];
    private readonly int?[] _previous = new int?[Keys];
    private readonly Random _random = new(1);
    private int _written;

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _all)
            await process.DisposeAsync();
        File.Delete(_record);
    }

    [Fact, Slow]
    public async Task A_million_messages_are_first_handled_in_order_and_none_is_lost_while_members_are_killed_and_started()
    {
        await File.WriteAllBytesAsync(_record, new byte[2 * Messages]);
        var abandoned = Channel.CreateUnbounded<Reading>();
        await using var network = await ProtocolNode.StartAsync(
            "sharing", new NetworkOptions { BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)], LoggerFactory = NullLoggerFactory.Instance });
        await using var producer = network.Streams.Produce("readings", new ProducerOptions<Reading> { UndeliveredSink = abandoned.Writer });
        await StartMembersAsync(network);

        // Each round kills this many members at a random message, and starts their successors at a later one.
        int[] rounds = [1, 1, 1, 1, 2, Members];
        _random.Shuffle(rounds);
        var span = Messages / ((2 * rounds.Length) + 1);
        foreach (var (round, victims) in rounds.Index())
        {
            await WriteUpToAsync(producer, (2 * round * span) + _random.Next(span / 2, span));
            await BusyMachine.UntilAsync(() => _running.TrueForAll(member => producer.Consumers.Any(c => c.IsConnected && c.ConsumerId == member.Id)));
            await WriteUpToAsync(producer, _written + _random.Next(span / 8, span / 4)); // the kill hits a member under load
            for (var i = 0; i < victims; i++)
            {
                var victim = _running[_random.Next(_running.Count)];
                _running.Remove(victim);
                victim.Process.Kill();
            }

            if (_running.Count > 0)
                await WriteUpToAsync(producer, _written + _random.Next(span / 2));
            await StartMembersAsync(network);
        }

        await WriteUpToAsync(producer, Messages);
        await producer.FlushAsync().AsTask().WaitAsync(BusyMachine.Timeout);
        _running.ForEach(static member => member.Process.Kill());
        await Task.WhenAll(_all.Select(static process => process.ExitAsync()));

        var record = await File.ReadAllBytesAsync(_record);
        var numbers = Enumerable.Range(0, Messages);
        Assert.Empty(numbers.Where(number => record[2 * number] == 0).Take(10)); // lost
        Assert.Empty(numbers.Where(number => record[(2 * number) + 1] != 0).Take(10)); // handled before the key's previous message
        Assert.Equal(0, abandoned.Reader.Count);
        output.WriteLine($"{rounds.Sum()} members were killed, and {numbers.Count(number => record[2 * number] > 1)} messages were handled again.");
    }

    private Task WriteUpToAsync(Producer<Reading> producer, int count)
    {
        return WriteAsync().WaitAsync(BusyMachine.Timeout);

        async Task WriteAsync()
        {
            for (; _written < count; _written++)
            {
                var key = _random.Next(Keys);
                await producer.WriteAsync(new Reading(key, _written, _previous[key]));
                _previous[key] = _written;
            }
        }
    }

    /// <summary>Starts the missing members. It does not wait for their links, so they join while the next messages pass.</summary>
    private async Task StartMembersAsync(Network seed)
    {
        var started = Enumerable.Range(0, Members - _running.Count).Select(_ => ToolProcess.Sample(
            "Mosaik.EndToEnd.Worker", $"--Share={_record}", "--Mosaik:Listen=127.0.0.1:0", $"--Mosaik:Peers={seed.Local.Address}")).ToList();
        _all.AddRange(started);
        foreach (var process in started)
        {
            await process.LinesAsync(1);
            _running.Add((process, PeerId.Parse(process.Output.Trim())));
        }
    }

    internal sealed record Reading(int Key, int Number, int? Previous);
}
