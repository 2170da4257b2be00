using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

/// <summary>A row that its index has in another place than its deserialized members require.</summary>
/// <param name="Item">The row.</param>
/// <param name="ReadKey">The key that the row's entry should have. If the application's code throws for the row, it is the key that the entry has.</param>
/// <param name="Mismatch">The difference and its remedy, as sentences.</param>
internal readonly record struct MisplacedRow(TableItem Item, byte[] ReadKey, string Mismatch);
