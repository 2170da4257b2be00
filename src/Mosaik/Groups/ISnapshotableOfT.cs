using System.Text.Json;
using Mosaik.Groups.Driver.States;

namespace Mosaik.Groups;

/// <summary>
/// A state machine that keeps its state in one object, which the library saves as JSON. Implementing this interface enables snapshots and
/// is part of the group id.
/// </summary>
/// <remarks>
/// A snapshot is read back and compared with the state if the heap has room for that, so a state that JSON cannot preserve is refused. A later release
/// can add or remove properties. The group applies no commands during a snapshot, so a state of more than about 10 MB should implement
/// <see cref="ISnapshotable"/> with <see cref="ISnapshotable.HasImmutablePieces"/> instead.
/// </remarks>
/// <typeparam name="TState">The type of the state.</typeparam>
public interface ISnapshotable<TState> : ISnapshotable
{
    /// <summary>Gets or sets the entire state. The group reads it to take a snapshot, and sets it to load one.</summary>
    TState State { get; set; }

    /// <summary>
    /// Gets the options with which the state is serialized, or null (the default) for those of <see cref="Primitives.DatumFormat.Json()"/>.
    /// The node's format does not apply. A trimmed or Native AOT application must return the options of a source-generated context.
    /// </summary>
    JsonSerializerOptions? SerializerOptions => null;

    /// <inheritdoc/>
    ITypedState ISnapshotable.TypedState => new TypedState<TState>(this);

    /// <inheritdoc/>
    IEnumerable<ReadOnlyMemory<byte>> ISnapshotable.Save() => new TypedState<TState>(this).Save();

    /// <inheritdoc/>
    void ISnapshotable.Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => new TypedState<TState>(this).Load(pieces);
}
