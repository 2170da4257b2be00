namespace Mosaik.Bench.Contracts;

/// <summary>A participant in a benchmark, such as a server or a load generator. It runs in a child process or in this process.</summary>
public interface INode : IAsyncDisposable
{
    Task<NodeReady> StartAsync(NodeStart start);

    /// <summary>Runs a warm-up or a measurement. Call it on both nodes before awaiting either result.</summary>
    Task<MeasureResult> MeasureAsync(MeasureRequest measure);
}

/// <summary>A node in this process, for profiling.</summary>
public sealed class LocalNode(INodeRole role) : INode
{
    /// <summary>Runs <paramref name="role"/> under the control of the parent process, until the parent requests a shutdown.</summary>
    public static async Task ServeAsync(INodeRole role)
    {
        var channel = new NodeChannel(Console.In, Console.Out);
        await using var node = new LocalNode(role);
        await channel.SendAsync(await node.StartAsync(await channel.ReceiveAsync<NodeStart>()));
        while (await channel.ReceiveAsync<MeasureRequest>() is { IsShutdown: false } measure)
            await channel.SendAsync(await node.MeasureAsync(measure));
    }

    public Task<NodeReady> StartAsync(NodeStart start) => role.StartAsync(start);

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        ArgumentNullException.ThrowIfNull(measure);
        if (!measure.IsWarmUp)
            return await role.MeasureAsync(measure);
        await JitWarmUp.WaitAsync(TimeSpan.FromSeconds(measure.WarmUpSeconds));
        return MeasureResult.Empty;
    }

    public ValueTask DisposeAsync() => role.DisposeAsync();
}
