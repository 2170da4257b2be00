using System.Text.Json.Serialization.Metadata;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.States;

/// <summary>The state object of an <see cref="ISnapshotable{TState}"/>, for callers that do not know its type.</summary>
internal interface ITypedState
{
    object? Value { get; }

    JsonTypeInfo Contract { get; }

    /// <summary>Checks the state machine's fields, the type of its state, and its initial state.</summary>
    /// <exception cref="Networking.MosaikConfigurationException">A snapshot would not preserve the state.</exception>
    void Validate();

    /// <inheritdoc cref="StateSchema.AddTypes"/>
    ReadOnlyMemory<byte> AddTypes(ReadOnlyMemory<byte> header);

    /// <summary>Returns a part of a snapshot that this release does not know, or null if there is none or the snapshot has no types.</summary>
    /// <exception cref="InvalidDataException">The snapshot does not fit the type, whatever its values.</exception>
    UnknownPart? FindUnknownPart(IReadOnlyList<ReadOnlyMemory<byte>> chunks);

    /// <summary>Returns the size of the state as JSON.</summary>
    long Measure();

    /// <summary>Serializes the state, and returns its size and a function that hashes that copy, or returns null if it cannot.</summary>
    (int Bytes, Func<ulong?> ComputeHash) CaptureForHash();
}
