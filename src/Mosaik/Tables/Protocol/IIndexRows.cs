using Mosaik.Collections;

namespace Mosaik.Tables.Protocol;

/// <summary>Gives the LINQ operators the rows of an index snapshot, whose index key type they do not know.</summary>
internal interface IIndexRows<TKey, TValue>
    where TKey : notnull
{
    TableSnapshot<TKey, TValue> Rows { get; }
}
