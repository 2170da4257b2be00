using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>What a replicated single value has, whether it can be written once or again and again.</summary>
/// <typeparam name="T">The value.</typeparam>
public abstract class ValueReader<T> : CollectionReader
{
    private protected ValueReader(CollectionHandle handle)
        : base(handle)
    {
    }

    /// <summary>Whether there is a value.</summary>
    public bool HasValue => Count > 0;

    /// <summary>The value, or none. An object is shared by all readers: treat it as immutable.</summary>
    public Optional<T> Value => ValueOf(State);

    /// <summary>Reads the value.</summary>
    /// <param name="value">The value, if there is one.</param>
    /// <returns>Whether there is one.</returns>
    public bool TryRead([MaybeNullWhen(false)] out T value)
    {
        var now = Value;
        value = now.Value;
        return now.HasValue;
    }

    /// <inheritdoc cref="MapReader{TKey, TValue}.WatchAsync"/>
    public async IAsyncEnumerable<RegisterUpdate<T>> WatchAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await foreach (var (before, after) in StatesAsync(cancellationToken).ConfigureAwait(false))
        {
            yield return new RegisterUpdate<T>(
                before is null, new Revision(after.Revision), before is null ? default : ValueOf(before), ValueOf(after));
        }
    }

    /// <inheritdoc cref="MapReader{TKey, TValue}.DivergencesAsync"/>
    public IAsyncEnumerable<ValueDivergence<T>> DivergencesAsync(CancellationToken cancellationToken = default) =>
        Instance.Merger.ReportsAsync(static (report, missed) => new ValueDivergence<T>(report, missed), cancellationToken);

    private protected static Optional<T> ValueOf(CollectionState state) =>
        state.Items.Count > 0 ? new Optional<T>(Stored.Value<T>(state.Items[0], 0)) : default;
}
