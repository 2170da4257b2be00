using System.Diagnostics;
using System.Net;

namespace Mosaik.Bench.Contracts.Consensus;

/// <summary>
/// A cluster member with a built-in load generator, which keeps a fixed number of commands in flight while the member is the leader. All
/// members run the same code, and the cluster elects the leader.
/// </summary>
public abstract class ConsensusMember : INodeRole
{
    private readonly Latencies _latencies = new();
    private readonly CancellationTokenSource _stop = new();
    private Task _load = Task.CompletedTask;
    private long _completed;
    private volatile TaskCompletionSource? _pause;

    protected ConsensusPlan Plan { get; private set; } = ConsensusPlan.Parse("");

    /// <summary>Whether work remains that would take CPU time from the next system's round.</summary>
    protected virtual bool HasBacklog => false;

    /// <summary>The number of commands completed so far.</summary>
    protected virtual long CompletedCount => Interlocked.Read(ref _completed);

    /// <summary>Further results that the member reports with each measurement.</summary>
    protected virtual IReadOnlyDictionary<string, double>? Details => null;

    /// <summary>Starts the member. It generates load once it is the leader.</summary>
    /// <param name="start">Address: its own endpoint; Key: the endpoints of all members, in the same order for all.</param>
    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        ArgumentNullException.ThrowIfNull(start);
        Plan = ConsensusPlan.Parse(start.Variant);
        await OpenAsync(IPEndPoint.Parse(start.Address), [.. start.Key.Split(' ').Select(IPEndPoint.Parse)]);
        _load = Task.Run(() => GenerateLoadAsync(_stop.Token));
        return new NodeReady(start.Address, "");
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        ArgumentNullException.ThrowIfNull(measure);
        if (_load.IsFaulted)
            await _load;
        _pause?.SetResult();
        _pause = null;
        _latencies.Reset();
        var meter = new ResourceMeter();
        var cpu = ExternalCpuSeconds();
        var before = CompletedCount;
        var start = Stopwatch.GetTimestamp();
        await Task.Delay(TimeSpan.FromSeconds(measure.WindowSeconds));
        var done = CompletedCount - before;
        var seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
        var resources = meter.Stop().Plus(new Resources(CpuSeconds: ExternalCpuSeconds() - cpu));
        if (measure.PausesAfterwards)
        {
            _pause = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            while (HasBacklog)
                await Task.Delay(20);
        }

        return new MeasureResult(done, seconds, resources, Plan.InFlight == 1 ? _latencies.Summary() : null) { Details = Details };
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await CloseAsync();
        try
        {
            await _load.WaitAsync(TimeSpan.FromSeconds(3));
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            // Expected: closing the cluster fails the commands in flight.
        }

        _stop.Dispose();
        GC.SuppressFinalize(this);
    }

    /// <summary>Starts the member; completes when a leader is known.</summary>
    protected abstract Task OpenAsync(IPEndPoint localEndPoint, IPEndPoint[] all);

    /// <summary>Completes when this member is the leader.</summary>
    protected abstract Task WaitForLeadershipAsync(CancellationToken cancellationToken);

    /// <summary>Completes when the command is committed or, in feed mode, appended to the leader's log.</summary>
    protected abstract ValueTask ExecuteAsync(ReadOnlyMemory<byte> command);

    /// <summary>Whether the exception only means that this member is no longer the leader.</summary>
    protected abstract bool IsLossOfLeadership(Exception failure);

    protected abstract ValueTask CloseAsync();

    /// <summary>Returns the CPU time used so far by external servers, such as etcd.</summary>
    protected virtual double ExternalCpuSeconds() => 0;

    private async Task GenerateLoadAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            await WaitForLeadershipAsync(stop);
            try
            {
                await Task.WhenAll(Enumerable.Range(0, Plan.IsFeed ? 1 : Plan.InFlight).Select(_ => Task.Run(
                    () => Plan.IsFeed ? FeedAsync(stop) : ExecuteAsync(stop), stop)));
            }
            catch (Exception error) when (IsLossOfLeadership(error))
            {
                // The new leader takes over generating the load.
            }
        }
    }

    private async Task ExecuteAsync(CancellationToken stop)
    {
        var command = NewCommand();
        while (!stop.IsCancellationRequested)
        {
            if (_pause is { } pause)
                await pause.Task.WaitAsync(stop);
            var start = Stopwatch.GetTimestamp();
            await ExecuteAsync(command);
            if (Plan.InFlight == 1)
                _latencies.Record(start);
            Interlocked.Increment(ref _completed);
        }
    }

    /// <summary>Pipelines commands from a single loop, waiting only when the in-flight limit is reached.</summary>
    private async Task FeedAsync(CancellationToken stop)
    {
        var command = NewCommand();
        var inFlight = new ValueTask[Plan.InFlight];
        for (var i = 0; !stop.IsCancellationRequested; i = (i + 1) % inFlight.Length)
        {
            if (_pause is { } pause)
                await pause.Task.WaitAsync(stop);
            await inFlight[i];
            inFlight[i] = ExecuteAsync(command);
        }
    }

    private byte[] NewCommand()
    {
        var command = new byte[Plan.Size];
        new Random(1).NextBytes(command);
        return command;
    }
}
