using System.Globalization;
using System.Text.Json;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>Applies the command sequences of the test vectors, and checks the state after each step.</summary>
public sealed class ScenarioTests
{
    private static readonly JsonElement Scenarios = CollectionVectors.Computed.GetProperty("scenarios");

    [Fact]
    public void Sequences()
    {
        var core = CollectionVectors.CoreOf("Vec<ulong>");
        foreach (var step in Scenarios.GetProperty("vec").EnumerateArray())
        {
            var words = step.Text("op").Split(" (")[0].Split(' ');
            var numbers = words.Skip(1).Select(w => ulong.Parse(w, CultureInfo.InvariantCulture)).ToArray();
            core.Apply(words[0] switch
            {
                "PushBack" => VecCommands<ulong>.EncodePushBack(numbers[0]),
                "PushFront" => VecCommands<ulong>.EncodePushFront(numbers[0]),
                "PushBackMany" => VecCommands<ulong>.EncodePushBackMany(numbers),
                "Insert" => VecCommands<ulong>.EncodeInsert(((long)numbers[0], numbers[1])),
                "Swap" => VecCommands<ulong>.EncodeSwap(((long)numbers[0], (long)numbers[1])),
                "PopBack" => VecCommands<ulong>.EncodePopBack(default),
                "PopFront" => VecCommands<ulong>.EncodePopFront(default),
                "RemoveAt" => VecCommands<ulong>.EncodeRemoveAt((long)numbers[0]),
                "Truncate" => VecCommands<ulong>.EncodeTruncate((long)numbers[0]),
                "Clear" => VecCommands<ulong>.EncodeClear(default),
                var other => throw new NotSupportedException(other),
            });
            Assert.Equal(step.Texts("state"), Texts<ulong>(core, 0));
        }
    }

    [Fact]
    public void Queues()
    {
        foreach (var scenario in Scenarios.GetProperty("priorityQueue").EnumerateArray())
        {
            var capacity = ulong.Parse(scenario.Text("capacity"), CultureInfo.InvariantCulture);
            var core = CollectionVectors.CoreOf("PriorityQueue<ulong, string, ulong>", capacity);
            foreach (var step in scenario.GetProperty("steps").EnumerateArray())
            {
                core.Apply(QueueCommand([.. step.GetProperty("op").EnumerateArray()]));
                var entries = new List<string>();
                foreach (var item in core.Freeze(1).ByPriority)
                {
                    entries.Add($"{CanonicalCodec<ulong>.Instance.Decode(item.GetPart(0))}:{CanonicalCodec<string>.Instance.Decode(item.GetPart(1))}"
                        + $"={CanonicalCodec<ulong>.Instance.Decode(item.GetPart(2))}");
                }

                Assert.Equal(step.Texts("ascending"), entries);
                Assert.Equal(entries.Count, core.Freeze(1).Items.Count);
            }

            Assert.Equal(scenario.Texts("snapshotItemOrder"), Texts<string>(core, 1));
        }
    }

    [Fact]
    public void The_first_value_stays()
    {
        var core = CollectionVectors.CoreOf("Once<string>");
        foreach (var step in Scenarios.GetProperty("once").EnumerateArray())
        {
            core.Apply(OnceCommands<string>.EncodeWrite(step.Text("op").Split('"')[1]));
            Assert.Equal([step.Text("state")], Texts<string>(core, 0));
        }
    }

    [Fact]
    public void Sets()
    {
        var core = CollectionVectors.CoreOf("Set<string>");
        foreach (var step in Scenarios.GetProperty("set").EnumerateArray())
        {
            var words = step.Text("op").Split(' ');
            core.Apply(words[0] switch
            {
                "Add" => SetCommands<string>.EncodeAdd(words[1]),
                "AddMany" => SetCommands<string>.EncodeAddMany(words[1..]),
                "Remove" => SetCommands<string>.EncodeRemove(words[1]),
                "RemoveMany" => SetCommands<string>.EncodeRemoveMany(words[1..]),
                _ => SetCommands<string>.EncodeClear(default),
            });
            Assert.Equal(step.GetProperty("count").GetInt32(), core.Freeze(1).Items.Count);
        }
    }

    [Fact]
    public void Values_are_exchanged_where_they_are_as_expected()
    {
        foreach (var vector in CollectionVectors.Computed.GetProperty("compareExchange").GetProperty("map").EnumerateArray())
        {
            var (stored, expected, replacement) = (Value(vector, "stored"), Value(vector, "expected"), Value(vector, "replacement"));
            string[] result = vector.GetProperty("result").GetString() is { } text ? [text] : [];
            var map = CollectionVectors.CoreOf("Map<string, ulong>");
            var register = new RegisterCore(CanonicalCodec<ulong>.Instance);
            if (stored.HasValue)
            {
                map.Apply(MapCommands<string, ulong>.EncodeSet(new("k", stored.Value)));
                register.Apply(RegisterCommands<ulong>.EncodeWrite(stored.Value));
            }

            map.Apply(Exchanges.OfMap("k", expected, replacement));
            register.Apply(Exchanges.OfRegister<ulong>(expected, replacement));
            Assert.Equal(result, Texts<ulong>(map, 1));
            Assert.Equal(result, Texts<ulong>(register, 0));
        }
    }

    private static Optional<ulong> Value(JsonElement vector, string property) =>
        vector.GetProperty(property).GetString() is { } text ? ulong.Parse(text, CultureInfo.InvariantCulture) : default(Optional<ulong>);

    private static List<string> Texts<T>(CollectionCore core, int part)
    {
        var values = new List<string>();
        foreach (var item in core.Freeze(1).Items)
            values.Add(string.Create(CultureInfo.InvariantCulture, $"{CanonicalCodec<T>.Instance.Decode(item.GetPart(part))}"));
        return values;
    }

    private static byte[] QueueCommand(JsonElement[] op)
    {
        return op[0].GetString() switch
        {
            "Set" => QueueCommands<ulong, string, ulong>.EncodeSet(new(op[1].GetUInt64(), op[2].GetString()!, op[3].GetUInt64())),
            "SetMany" => QueueCommands<ulong, string, ulong>.EncodeSetMany(
                [.. op[1].EnumerateArray().Select(e => new PriorityEntry<ulong, string, ulong>(e[0].GetUInt64(), e[1].GetString()!, e[2].GetUInt64()))]),
            "UpdatePriority" => QueueCommands<ulong, string, ulong>.EncodeUpdatePriority((op[1].GetString()!, op[2].GetUInt64())),
            "UpdateValue" => QueueCommands<ulong, string, ulong>.EncodeUpdateValue((op[1].GetString()!, op[2].GetUInt64())),
            "CompareExchangeValue" => Exchanges.OfQueue(op[1].GetString()!, op[2].GetUInt64(), Number(op[3])),
            "RemoveMany" => QueueCommands<ulong, string, ulong>.EncodeRemoveMany([.. op[1].EnumerateArray().Select(e => e.GetString()!)]),
            "RemoveRange" => QueueCommands<ulong, string, ulong>.EncodeRemoveRange(
                new PriorityRange<ulong>(Number(op[1]), true, Number(op[2]), op[3].GetBoolean())),
            var other => throw new NotSupportedException(other),
        };

        static Optional<ulong> Number(JsonElement element) =>
            element.ValueKind == JsonValueKind.Null ? default(Optional<ulong>) : element.GetUInt64();
    }
}
