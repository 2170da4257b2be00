using System.Threading.Channels;
using Mosaik.Streams;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Streams.Sharing;

public sealed record Reading(int Device, int Number);

public sealed record TextReading(string Device, string Number);

/// <summary>One producer and its members in virtual time, with a record of every handler that has returned.</summary>
internal sealed class SharingWorld(SimulatedWorld? world = null) : IDisposable
{
    public const string Readings = "readings";
    public const int DeviceCount = 60;

    private int _writtenCount;

    public SimulatedWorld World { get; } = world ?? new(1);

    public List<(Member Member, StreamMessage<Reading> Message, TimeSpan At)> Handled { get; } = [];

    public Channel<Reading> Sink { get; } = Channel.CreateUnbounded<Reading>();

    public ListLogger Log { get; } = new();

    public Network Gateway { get; private set; } = null!; // set by ProduceAsync

    public Producer<Reading> Producer { get; private set; } = null!; // as above

    public TimeSpan Now => World.Time.GetElapsedTime(0);

    public static SharedSubscriptionOptions<Reading> Keyed { get; } = new() { Name = "alerts", Key = static r => r.Device };

    public void Dispose() => World.Dispose();

    public void Run(Func<Task> test) => World.Run(test, TimeSpan.FromHours(3));

    public Task DelayAsync(double seconds) => World.DelayAsync(TimeSpan.FromSeconds(seconds));

    public Task<Network> StartNodeAsync(StreamsOptions? streams = null) =>
        World.StartAsync("plant", new NetworkOptions { LoggerFactory = Log, Streams = streams ?? new() });

    public async Task ProduceAsync(ProducerOptions<Reading>? options = null)
    {
        Gateway = await StartNodeAsync();
        Producer = Gateway.Streams.Produce(Readings, (options ?? new()) with { UndeliveredSink = Sink.Writer });
        await DelayAsync(1);
    }

    public async Task<Member> JoinAsync(
        SharedSubscriptionOptions<Reading>? options = null, Func<Reading, CancellationToken, Task>? work = null, Network? node = null)
    {
        var member = new Member(node ?? await StartNodeAsync());
        member.Task = member.Node.Streams.ProcessAsync(
            Readings,
            async (message, token) =>
            {
                await (work?.Invoke(message.Value, token) ?? Task.CompletedTask);
                Handled.Add((member, message, Now));
            },
            options ?? Keyed, member.Stop.Token);
        await DelayAsync(1);
        return member;
    }

    public async Task WriteAsync(int count)
    {
        for (var i = 0; i < count; i++, _writtenCount++)
            await Producer.WriteAsync(new Reading(_writtenCount % DeviceCount, _writtenCount));
    }

    public async Task WriteAndFlushAsync(int count)
    {
        await WriteAsync(count);
        await Producer.FlushAsync();
    }

    /// <summary>Expects a flush to report a loss, and waits until the other messages are finished.</summary>
    public async Task FlushWithLossAsync()
    {
        await Assert.ThrowsAsync<MessagesLostException>(() => Producer.FlushAsync().AsTask());
        await Producer.FlushAsync();
    }

    /// <summary>The member that has handled the latest message of each device.</summary>
    public Dictionary<int, Member> GetOwners() => Handled.GroupBy(static h => h.Message.Value.Device).ToDictionary(static g => g.Key, static g => g.Last().Member);

    public void AssertAllInOrder(bool allowsRepeats)
    {
        var numbers = Handled.Select(static h => h.Message.Value.Number).ToList();
        Assert.Equal(Enumerable.Range(0, _writtenCount), (allowsRepeats ? numbers.Distinct() : numbers).Order());
        Assert.All(numbers.Distinct().GroupBy(static number => number % DeviceCount), static device => Assert.Equal(device.Order(), device));
        Assert.Equal(0, Sink.Reader.Count);
    }

    public string SingleLine(int eventId) => Assert.Single(Log.Lines, line => line.Id == eventId).Text;

    internal sealed class Member(Network node)
    {
        public Network Node => node;

        public CancellationTokenSource Stop { get; } = new();

        public Task Task { get; set; } = Task.CompletedTask;

        public Task LeaveAsync()
        {
            Stop.Cancel();
            return Task;
        }
    }
}
