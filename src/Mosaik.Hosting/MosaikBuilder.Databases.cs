using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Mosaik.Collections;
using Mosaik.Postcard;

namespace Mosaik.Hosting;

/// <content>Registers databases.</content>
public sealed partial class MosaikBuilder
{
    /// <summary>
    /// Adds a database: typed tables with secondary indexes and with transactions across tables, injected as <typeparamref name="T"/>. It
    /// requires <c>Mosaik:Replicas</c>.
    /// </summary>
    /// <remarks>A table in a public property can also be injected directly, if no other table has the same type.</remarks>
    /// <typeparam name="T">The database's class. Its public constructor receives a <see cref="DatabaseSchema"/>, and any singleton services.</typeparam>
    /// <param name="name">The database's name, which must be the same on all nodes.</param>
    /// <param name="configure">Changes the options read from <c>Mosaik:Collections:NAME</c>. Null leaves them unchanged.</param>
    /// <returns>This builder.</returns>
    public MosaikBuilder AddDatabase<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors | DynamicallyAccessedMemberTypes.PublicProperties)] T>(
        string name, Func<CollectionOptions, CollectionOptions>? configure = null)
        where T : Database
    {
        var parameters = typeof(T).GetConstructors().SelectMany(static constructor => constructor.GetParameters()).ToList();
        if (typeof(T).IsAbstract || !parameters.Exists(static parameter => parameter.ParameterType == typeof(DatabaseSchema)))
            throw new InvalidOperationException($"{typeof(T).GetDisplayName()} must be a concrete class with a public constructor that has a DatabaseSchema parameter.");
        var tables = Array.FindAll(typeof(T).GetProperties(BindingFlags.Public | BindingFlags.Instance), static property =>
            property.PropertyType.IsGenericType && property.PropertyType.GetGenericTypeDefinition() == typeof(Table<,>) && property.GetIndexParameters() is []);
        return Add(
            "database", name,
            starter => starter.Network.Collections.Database(
                name, schema => ActivatorUtilities.CreateInstance<T>(starter.Services, schema),
                ReadCollectionOptions(starter, name, configure) with { ReadMigrationSourceOptions = source => ReadSourceOptions(starter, source) }),
            (component, resolve) =>
            {
                // Resolving a table that its own database's constructor asks for would never return.
                foreach (var table in tables.Where(table => !parameters.Exists(parameter => parameter.ParameterType == table.PropertyType)))
                {
                    Services.AddSingleton(new DatabaseTable(table, resolve));
                    Services.TryAddSingleton(table.PropertyType, provider => ResolveTable(provider, table.PropertyType)); // AddTable takes precedence
                }

                return component with { ReadReplication = ReadReplication("Collections", name, configure) };
            });
    }

    private static object ResolveTable(IServiceProvider provider, Type type) =>
        provider.GetServices<DatabaseTable>().Where(table => table.Property.PropertyType == type).ToList() is [var (property, resolve)]
            ? property.GetValue(resolve(provider), BindingFlags.DoNotWrapExceptions, binder: null, index: null, culture: null)
                ?? throw new InvalidOperationException($"The database's constructor must assign the property {property.Name}.")
            : throw new InvalidOperationException($"More than one table is a {type.GetDisplayName()}. Inject its database, and use the table's property.");

    private sealed record DatabaseTable(PropertyInfo Property, Func<IServiceProvider, object> ResolveDatabase);
}
