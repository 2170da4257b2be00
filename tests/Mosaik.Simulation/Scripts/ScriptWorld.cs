namespace Mosaik.Simulation.Scripts;

/// <summary>Runs one script with complete nodes, for a situation that random schedules reach only once in hundreds of seeds.</summary>
internal sealed class ScriptWorld(ulong seed, RunOptions options, Func<ScriptWorld, Task> script) : NodeWorld(seed, options)
{
    private readonly List<Network> _nodes = [];

    public async Task<Network> StartAsync()
    {
        _nodes.Add(await StartNodeAsync($"n{_nodes.Count}", new(), []));
        return _nodes[^1];
    }

    public void Block(Network from, Network to) => Transports.Links.Block(from.Local.Endpoint.LocalAddresses[0].Address, to.Local.Endpoint.LocalAddresses[0].Address);

    public Task IntroduceAsync() => IntroduceAllAsync(_nodes.Count, index => _nodes[index]);

    protected override async Task RunAsync()
    {
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(20), 0);
        await script(this);
        await Task.WhenAll(_nodes.Select(static node => node.DisposeAsync().AsTask()));
    }

    protected override string Describe() => script.Method.Name;

    internal sealed class Kind(string name, string summary, Func<ScriptWorld, Task> script) : IWorld
    {
        public string Name => name;

        public int Plan => 1;

        public string Summary => summary;

        public int SeedsAmongAll(int seeds) => Math.Min(seeds, 6);

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new ScriptWorld(seed, options, script);
            return world.Run(seed);
        }
    }
}
