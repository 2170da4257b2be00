using Mosaik.Collections;
using Mosaik.Collections.Driver;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>The collection handle behind a <see cref="Database"/>, whose subclasses should not inherit members such as <c>Count</c>.</summary>
internal sealed class DatabaseHandle : CollectionReader
{
    public DatabaseHandle(CollectionHandleContext handle)
        : base(handle) => Runner = new TransactionRunner(
            View, TableDriver.Of(Instance), handle.Collections.Context, handle.Options.WriteTimeout, TableWriter.GetMaxCommandBytes(handle.Options), ThrowIfDisposed);

    public TransactionRunner Runner { get; }
}
