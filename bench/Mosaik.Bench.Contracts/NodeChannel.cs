using System.Text.Json;
using System.Text.Json.Serialization;

namespace Mosaik.Bench.Contracts;

/// <summary>JSON lines over the standard streams of a <c>node</c> process, one object per line.</summary>
public sealed class NodeChannel(TextReader input, TextWriter output)
{
    public async Task<T> ReceiveAsync<T>(CancellationToken cancellationToken = default)
    {
        // The console's ReadLineAsync blocks its thread, which would take one of the pool's few threads from the measured system.
        var line = await Task.Factory.StartNew(input.ReadLine, cancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default)
            ?? throw new EndOfStreamException("The other process exited.");
        return (T?)JsonSerializer.Deserialize(line, typeof(T), NodeJson.Default) ?? throw new InvalidDataException($"Not a {typeof(T).Name}: {line}");
    }

    public async Task SendAsync<T>(T message)
    {
        await output.WriteLineAsync(JsonSerializer.Serialize(message, typeof(T), NodeJson.Default));
        await output.FlushAsync();
    }
}

/// <summary>The start parameters of a node.</summary>
public sealed record NodeStart(string Address, string Key, int Concurrency, int WriteSize)
{
    /// <summary>The variant to run, for example a <see cref="Messaging.MessagePlan"/> in text form.</summary>
    public string Variant { get; init; } = "";

    /// <summary>A data directory that outlives the node's process, or null if the node needs none or creates its own.</summary>
    public string? DataDirectory { get; init; }
}

/// <summary>A node's response when it has started.</summary>
public sealed record NodeReady(string Address, string Key);

/// <summary>Requests a warm-up or a measurement. If both durations are zero, the node shuts down.</summary>
public sealed record MeasureRequest(double WarmUpSeconds, double WindowSeconds, long MaxBytes)
{
    /// <summary>Whether a node with a continuous load pauses until the next request, so that another system can be measured.</summary>
    public bool PausesAfterwards { get; init; }

    public static MeasureRequest Shutdown { get; } = new(0, 0, 0);

    /// <summary>The variant to measure, for a node that serves several variants.</summary>
    public string Variant { get; init; } = "";

    public bool IsShutdown => WarmUpSeconds <= 0 && WindowSeconds <= 0;

    public bool IsWarmUp => WarmUpSeconds > 0;
}

/// <summary>The result of a node's measurement.</summary>
public sealed record MeasureResult(long Operations, double Seconds, Resources Resources, LatencySummary? Latency)
{
    /// <summary>The response to a warm-up request.</summary>
    public static MeasureResult Empty { get; } = new(0, 0, new Resources(), null);

    /// <summary>The number of lost or reordered messages.</summary>
    public long Lost { get; init; }

    /// <summary>See <see cref="Sample.Details"/>.</summary>
    public IReadOnlyDictionary<string, double>? Details { get; init; }
}

/// <summary>The behavior of a benchmark node, such as a server or a load generator.</summary>
public interface INodeRole : IAsyncDisposable
{
    Task<NodeReady> StartAsync(NodeStart start);

    Task<MeasureResult> MeasureAsync(MeasureRequest measure);
}

/// <summary>The messages of a <see cref="NodeChannel"/>. A Native AOT process needs the generated serializers.</summary>
[JsonSerializable(typeof(NodeStart))]
[JsonSerializable(typeof(NodeReady))]
[JsonSerializable(typeof(MeasureRequest))]
[JsonSerializable(typeof(MeasureResult))]
internal sealed partial class NodeJson : JsonSerializerContext;
