using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.States;

/// <summary>
/// Saves and loads the state of an <see cref="ISnapshotable{TState}"/>. The first chunk of a snapshot is its <see cref="StateSchema"/>, and
/// the other chunks together are the JSON (docs/reference/serialization.md#typed-snapshots).
/// </summary>
internal sealed class TypedState<TState>(ISnapshotable<TState> machine) : ITypedState
{
    private const int MeasuredChunkBytes = 16 * 1024;

    public object? Value => machine.State;

    /// <summary>The limits of the process's heap. Only tests change them.</summary>
    public GroupMemory Memory { get => field ??= new(); init; }

    public JsonTypeInfo Contract => Codec.UnderlyingReadContract ?? Codec.ReadContract;

    private JsonDatumCodec<TState> Codec => field ??= CreateCodec(machine.SerializerOptions);

    private StateSchema Schema => StateSchema.Of(Contract);

    public void Validate()
    {
        var name = machine.GetType().GetDisplayName();
        if (UnsavedFields.FindFirst(machine.GetType()) is { } field)
        {
            throw new MosaikConfigurationException(
                "machine", $"has the member {name}.{CopyComparer.GetMemberName(field)} outside its State, so a snapshot would lose it. "
                    + "Move the member into the state, or mark it with [JsonIgnore] if it is a constant, a service or a cache");
        }

        try
        {
            Save().Dispose();
        }
        catch (Exception error) when (error is InvalidDataException or NotSupportedException or JsonException)
        {
            throw new MosaikConfigurationException("State", $"of {name} cannot be saved. {error.Message.TrimEnd('.')}");
        }
    }

    public ReadOnlyMemory<byte> AddTypes(ReadOnlyMemory<byte> header) => Schema.AddTypes(header);

    public UnknownPart? FindUnknownPart(IReadOnlyList<ReadOnlyMemory<byte>> chunks)
    {
        if (chunks.Count < 2 || Schema.FindDifference(chunks[0].Span) is not { } difference)
            return null;
        Schema.CheckCanRead(chunks[0].Span); // a rename has its own advice
        return difference.FindUnknownPart(ChunkAssembler.Concatenate([.. chunks.Skip(1)]));
    }

    public long Measure()
    {
        var bytes = 0L;
        Codec.EncodeChunks(machine.State, MeasuredChunkBytes, chunk => bytes += chunk.Length);
        return bytes;
    }

    public (int Bytes, Func<ulong?> ComputeHash) CaptureForHash()
    {
        var state = machine.State;
        var isProjected = !Equals(state, machine.State); // the getter builds new collections for each call
        try
        {
            var json = Codec.Encode(state, Memory.MaxDecodedJsonBytes);
            return (json.Length, () => JsonStateHash.Compute(json, Contract, isProjected));
        }
        catch (OutputLimitException)
        {
            return (0, static () => null); // ApplicationSnapshots reports a state of this size
        }
    }

    /// <summary>Takes a snapshot, and verifies it if the heap has room for a second state.</summary>
    /// <exception cref="InvalidDataException">A member that loaded the snapshot would have another state.</exception>
    public SnapshotCopy Save()
    {
        var chunks = SnapshotCopy.Create([Schema.Header], Memory.MaxSnapshotCopyBytes);
        try
        {
            var state = machine.State;
            Codec.EncodeChunks(state, ISnapshotable.MaxPieceBytes, chunks.Add);
            if (chunks.Bytes <= Memory.MaxDecodedJsonBytes)
                Verify(state, Decode(chunks));
            return chunks;
        }
        catch
        {
            chunks.Dispose();
            throw;
        }
    }

    /// <exception cref="InvalidDataException">The snapshot does not fit the type.</exception>
    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> chunks)
    {
        Schema.CheckCanRead(chunks.Count > 0 ? chunks[0].Span : default);
        machine.State = Decode(chunks);
    }

    private static JsonDatumCodec<TState> CreateCodec(JsonSerializerOptions? options) =>
        (JsonDatumCodec<TState>)MachineFormat.GetCodec<TState>(options is null ? DatumFormat.Json() : DatumFormat.Json(options));

    private TState Decode(IReadOnlyList<ReadOnlyMemory<byte>> chunks)
    {
        if (chunks.Count == 2)
            return Decode(chunks[1].Span);
        try
        {
            using var json = new ChunkStream(chunks, firstIndex: 1);
            return JsonSerializer.Deserialize(json, Codec.ReadContract)!; // null only if the state was null
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // A converter may be unable to read a stream, or may support only writing. Any other error occurs again.
            return Decode(ChunkAssembler.Concatenate([.. chunks.Skip(1)]));
        }
    }

    private TState Decode(ReadOnlySpan<byte> json) => Codec.Decode(json, out var state) is { } error
        ? throw new InvalidDataException(
            $"The snapshot cannot be read as {typeof(TState).GetDisplayName()}: {error.GetBaseException().Message}",
            new UnknownDataException($"its snapshot is not a valid {typeof(TState).GetDisplayName()}. Run the release that has saved it. See log event 4003", error))
        : state;

    // The check for values knows the fix for more mistakes, and needs no fields, which Native AOT may not list. The other check is stricter.
    private void Verify(TState state, TState copy)
    {
        var difference = CopyComparer.FindDifference(state, copy, checksSharing: true);
        if (difference is not null || !RuntimeFeature.IsDynamicCodeSupported)
            RoundTripVerifier.Verify(state, copy, Codec.UnderlyingReadContract, AllowedLosses.PendingEvents);
        if (difference is not null)
            throw new InvalidDataException($"After a snapshot is loaded, State{difference.Path} {difference.Effect}. {difference.Fix}.");
    }
}
