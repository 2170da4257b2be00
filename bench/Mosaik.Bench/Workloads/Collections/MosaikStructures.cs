using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads.Collections;

/// <summary>Runs benchmarks C1 and C2 on Mosaik's collections, without a network. A write includes encoding and applying its command.</summary>
internal static class MosaikStructures
{
    public static Action<int> Prepare(string operation, int entries) => operation switch
    {
        "insert" => Write(Map(entries), static i => MapCommands<ulong, ulong>.EncodeSet(new(Keys.At(i), i))),
        "insert-alone" => Write(Map(entries), static i => MapCommands<ulong, ulong>.EncodeSet(new(Keys.At(i), i)), writesPerSnapshot: 1),
        "extend" => Extend(Map(entries)),
        "get" => Get(Map(entries), entries),
        "vec-push" => Write(Vec(entries), static i => VecCommands<ulong>.EncodePushBack(i)),
        "vec-get" => VecGet(Vec(entries), entries),
        "set-add" => Write(Set(entries), static i => SetCommands<ulong>.EncodeAdd(Keys.At(i))),
        "queue-set" => Write(Queue(entries), static i => QueueCommands<ulong, ulong, ulong>.EncodeSet(new(i % 1000, Keys.At(i), i))),
        "register-exchange" => Exchange(),
        _ => throw new ArgumentOutOfRangeException(nameof(operation), operation, "unknown operation"),
    };

    private static MapCore Map(int entries) => Fill(
        new MapCore(CanonicalCodec<ulong>.Instance, null), entries,
        static i => MapCommands<ulong, ulong>.EncodeSet(new(Keys.At(i), i)));

    private static VecCore Vec(int entries) =>
        Fill(new VecCore(), entries, static i => VecCommands<ulong>.EncodePushBack(i));

    private static SetCore Set(int entries) =>
        Fill(new SetCore(CanonicalCodec<ulong>.Instance), entries, static i => SetCommands<ulong>.EncodeAdd(Keys.At(i)));

    private static QueueCore Queue(int entries) => Fill(
        new QueueCore(PriorityOrdering<ulong>.Instance, CanonicalCodec<ulong>.Instance, null, ulong.MaxValue), entries,
        static i => QueueCommands<ulong, ulong, ulong>.EncodeSet(new(i % 1000, Keys.At(i), i)));

    private static TCore Fill<TCore>(TCore core, int entries, Func<ulong, byte[]> command)
        where TCore : CollectionCore
    {
        for (var i = 0UL; i < (ulong)entries; i++)
            core.Apply(command(i));
        return core;
    }

    /// <summary>Takes one snapshot per <paramref name="writesPerSnapshot"/> writes, as a group does for writes that it commits together.</summary>
    private static Action<int> Write(CollectionCore core, Func<ulong, byte[]> command, int writesPerSnapshot = Keys.BatchSize)
    {
        var next = (ulong)core.Freeze(0).Items.Count;
        return times =>
        {
            for (var i = 0; i < times; i++)
            {
                core.Apply(command(next++));
                if (next % (ulong)writesPerSnapshot == 0)
                    StructureSide.KeepAlive(core.Freeze(next));
            }
        };
    }

    private static Action<int> Extend(MapCore core)
    {
        var next = (ulong)core.Freeze(0).Items.Count;
        return times =>
        {
            for (var i = 0; i < times; i += Keys.BatchSize)
            {
                core.Apply(MapCommands<ulong, ulong>.EncodeSetMany(Keys.Next(ref next)));
                StructureSide.KeepAlive(core.Freeze(next));
            }
        };
    }

    private static Action<int> Get(MapCore core, int entries)
    {
        var map = new MapSnapshot<ulong, ulong>(core.Freeze(0), ValueCodec.Create<ulong>(DatumFormat.Postcard, "bench"));
        var next = 0UL;
        return times =>
        {
            for (var i = 0; i < times; i++)
            {
                if (!map.TryGetValue(Keys.At(next++ % (ulong)entries), out _))
                    throw new InvalidDataException("a key is missing");
            }
        };
    }

    private static Action<int> VecGet(VecCore core, int entries)
    {
        var vec = new VecSnapshot<ulong>(core.Freeze(0), ValueCodec.Create<ulong>(DatumFormat.Postcard, "bench"));
        var next = 0UL;
        return times =>
        {
            var sum = 0UL;
            for (var i = 0; i < times; i++)
                sum += vec[(int)(Keys.At(next++) % (ulong)entries)];
            StructureSide.KeepAlive(sum == 0 ? vec : null);
        };
    }

    private static Action<int> Exchange()
    {
        var core = new RegisterCore(null);
        var next = 1UL;
        core.Apply(RegisterCommands<ulong>.EncodeWrite(0));
        return times =>
        {
            for (var i = 0; i < times; i++, next++)
                core.Apply(RegisterCommands<ulong>.EncodeCompareExchange(CanonicalCodec<ulong>.Instance.Encode(next - 1), CanonicalCodec<ulong>.Instance.Encode(next)));
            if (core.Freeze(0).Items[0].GetPart(0).IsEmpty)
                throw new InvalidDataException("nothing was exchanged");
        };
    }
}
