using System.Text.Json;
using Mosaik.Groups.Driver.States;
using Mosaik.Networking;
using Mosaik.Postcard;

namespace Mosaik.Groups.Driver.Migrating;

/// <summary>Runs the application's conversion function, and saves its result as a snapshot of the new state machine.</summary>
internal static class StateConverter
{
    private const string Property = nameof(GroupOptions.Migration);

    /// <summary>Checks that the function fits both state machines, and returns a function from the old state machine to the chunks.</summary>
    /// <exception cref="MosaikConfigurationException">The function has the wrong parameter or result type.</exception>
    public static Func<object, IEnumerable<ReadOnlyMemory<byte>>> Create<TOld, TNew>(Func<object> source, Func<TOld, TNew> convert, object target)
    {
        var old = source();
        OptionCheck.Require(old is TOld, Property, $"converts a {typeof(TOld).GetDisplayName()}, so its source must create one");
        OptionCheck.Require(!ReferenceEquals(old, source()), Property, "must create a new instance of the old state machine for each call of its source");
        if (target is ISnapshotable<TNew> { SerializerOptions: var serializerOptions })
            return machine => new TypedState<TNew>(new Holder<TNew>(serializerOptions) { State = Convert(machine) }).Save();
        OptionCheck.Require(
            target.GetType() == typeof(TNew), Property,
            $"returns {typeof(TNew).GetDisplayName()}, but must return a {target.GetType().GetDisplayName()} or the type of its State");

        // The migration keeps all chunks, and even an immutable snapshot may reuse its buffer.
        return machine => SnapshotCopy.Create(((ISnapshotable)Convert(machine)!).Save(), maxHeapBytes: long.MaxValue).Release(); // Convert rejects null

        TNew Convert(object machine) => convert((TOld)machine) ?? throw new InvalidOperationException("The conversion function returned null.");
    }

    private sealed class Holder<TState>(JsonSerializerOptions? serializerOptions) : ISnapshotable<TState>
    {
        public required TState State { get; set; }

        public JsonSerializerOptions? SerializerOptions => serializerOptions;
    }
}
