using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>The base class of handles to a single replicated value, such as a register or a write-once value.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
public abstract class ValueReader<T> : CollectionReader
{
    private protected ValueReader(CollectionHandleContext handle)
        : base(handle)
    {
    }

    [AllowNull]
    private protected ValueCodec<T> Codec => (field ??= GetFixedValueCodec<T>()) ?? GetValueCodec<T>();

    /// <summary>Gets whether this node's state contains a value.</summary>
    public bool HasValue => Count > 0;

    /// <summary>
    /// Gets the value from this node's state, if there is one. A value of a reference type is shared by all readers on
    /// this node, so do not modify it.
    /// </summary>
    public Optional<T> Value => DecodeValue(State);

    /// <summary>Reads the value from this node's state.</summary>
    /// <param name="value">The value, if there is one.</param>
    /// <returns>True if there is a value.</returns>
    public bool TryRead([MaybeNullWhen(false)] out T value)
    {
        var current = Value;
        value = current.Value;
        return current.HasValue;
    }

    /// <summary>Reads the current value: the result reflects every write that was acknowledged before the call, on any node.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A copy of the value, which the caller may change, or no value if none is stored.</returns>
    /// <exception cref="CollectionDecodingException">This version of the application cannot decode the value.</exception>
    /// <inheritdoc cref="CollectionReader.CatchUpAsync" path="/remarks|/exception"/>
    public async ValueTask<Optional<T>> GetAsync(CancellationToken cancellationToken = default)
    {
        await WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        return FindCurrentAt(0) is { } item ? new Optional<T>(Codec.Decode(item.GetPart(0))) : default;
    }

    /// <inheritdoc cref="MapReader{TKey, TValue}.WatchAsync"/>
    public async IAsyncEnumerable<RegisterUpdate<T>> WatchAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await foreach (var (before, after) in WatchStatesAsync(cancellationToken).ConfigureAwait(false))
        {
            yield return new RegisterUpdate<T>(
                before is null, new Revision(after.Revision), before is null ? default : DecodeValue(before), DecodeValue(after));
        }
    }

    /// <inheritdoc cref="MapReader{TKey, TValue}.DivergencesAsync"/>
    public IAsyncEnumerable<ValueDivergence<T>> DivergencesAsync(CancellationToken cancellationToken = default) =>
        Instance.Merger.Reports.ReadAsync((report, missedCount) => new ValueDivergence<T>(report, missedCount, Codec), cancellationToken);

    private protected Optional<T> DecodeValue(CollectionState state) => StoredItemReader.DecodeSingleValue(state.Items.Count > 0 ? state.Items[0] : null, Codec);
}
