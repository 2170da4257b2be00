using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;
using Mosaik.Services.Driver;
using Mosaik.Services.Protocol;

namespace Mosaik.Integrations.Tests.Conformance;

/// <summary>The example of docs/internals/architecture.md#adding-a-data-type. It passes the suite although no line of the library knows it.</summary>
internal sealed class Counter(ServiceRegistry services, Counter.Instance instance) : IAsyncDisposable
{
    private static readonly DataType Type = new("counter", "value") { DisplayName = nameof(Counter), PartitionHazard = "count separately" };

    private int _isDisposed;

    public static Counter Open(Network node, StoreId name, ReplicationOptions options)
    {
        var definition = new ServiceDefinition(Type, name, [typeof(long)], ["i64"]);
        return new(node.Services, node.Services.Open(definition, options, group => new Instance(definition, node.Groups, group)));
    }

    public async Task AddAsync(long amount) => await instance.Group.ExecuteAsync(amount);

    public async Task<long> GetAsync() => (await instance.Group.QueryAsync(default, Consistency.Strong)).Result;

    public ValueTask DisposeAsync() => Interlocked.Exchange(ref _isDisposed, 1) == 0 ? services.ReleaseAsync(instance) : default;

    [WireName("tests::counter")]
    internal sealed class Instance : ServiceInstance, IStateMachine<long, Unit, long>, IBuiltInMachine<long>, ISnapshotable, IResettable
    {
        private long _value;

        public Instance(ServiceDefinition definition, NetworkGroups groups, GroupOptions options)
            : base(definition) => Group = groups.Join(GroupKey.FromName(StoreId), this, options with { OwningService = this });

        public Group<long, Unit, long> Group { get; }

        public UniqueId Signature => Type.ComputeSignature(StoreId, Definition.WireNames);

        public IStateSync StateSync => Type.Sync;

        public override int? Count => 1;

        public long? StateBytes => sizeof(long);

        public RestoreRule? RestoreRule => null; // the counter issues no revisions or ids

        public bool IsHousekeeping(ReadOnlySpan<byte> command) => false;

        public bool IsKeepAlive(ReadOnlySpan<byte> command, IDatumCodec<long> codec) => false;

        public override ExportedState Export() => new(1, [new([Postcard.PostcardSerializer.Default.Encode(Volatile.Read(ref _value))], 0)]);

        public override ValueTask CloseAsync() => Group.DisposeAsync();

        public void Apply(long command, in ApplyContext context) => _value += command;

        public long Query(Unit query) => _value;

        public IEnumerable<ReadOnlyMemory<byte>> Save() => [BitConverter.GetBytes(_value)];

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _value = BitConverter.ToInt64(pieces[0].Span);

        public void Reset() => _value = 0;
    }
}
