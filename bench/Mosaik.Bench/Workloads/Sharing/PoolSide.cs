using Mosaik.Bench.Contracts;
using Mosaik.Bench.Peers.Messaging;

namespace Mosaik.Bench.Workloads.Sharing;

/// <summary>The processes of a producer and of its receivers: one consumer, or several members that share its messages.</summary>
/// <param name="name">The name of the side.</param>
/// <param name="system">The system whose roles the processes run.</param>
/// <param name="type">The name of the message type.</param>
/// <param name="receivers">The number of receivers.</param>
internal abstract class PoolSide(string name, string system, string type, int receivers) : IWorkloadSide
{
    private readonly List<NodeProcess> _processes = [];
    private string _address = "";

    public string Name => name;

    public bool IsEncrypted => !UsesNats;

    public string? UnavailableReason => UsesNats ? Brokers.GetUnavailableReason("nats") : null;

    public bool IsReusable => true;

    protected bool UsesNats => system.StartsWith("nats", StringComparison.Ordinal);

    protected NodeProcess Producer => _processes[0];

    protected List<NodeProcess> Members => _processes[1..];

    public virtual async ValueTask StartAsync(RunPlan plan)
    {
        _processes.Add(NodeProcess.Launch($"{system}/{type}/producer", core: null));
        _address = (await Producer.StartAsync(new NodeStart("", "", receivers, 0))).Address;
        await Task.WhenAll(Enumerable.Range(0, receivers).Select(_ => StartMemberAsync()));
    }

    public abstract ValueTask<Sample> RunAsync(RunPlan plan);

    public async ValueTask StopAsync()
    {
        while (_processes.Count > 0)
            await RemoveAsync(_processes[^1]);
    }

    protected static Task<MeasureResult[]> CollectAsync(IEnumerable<NodeProcess> members) =>
        Task.WhenAll(members.Select(static member => member.MeasureAsync(new MeasureRequest(0, WindowSeconds: 1, 0))));

    protected async Task<NodeProcess> StartMemberAsync(string variant = "")
    {
        var member = NodeProcess.Launch($"{system}/{type}/{(receivers == 1 ? "consumer" : "member")}", core: null);
        _processes.Add(member);
        await member.StartAsync(new NodeStart(_address, "", 1, 0) { Variant = variant });
        return member;
    }

    protected ValueTask RemoveAsync(NodeProcess process)
    {
        _processes.Remove(process);
        return process.DisposeAsync();
    }
}
