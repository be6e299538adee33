// Makes sized() return the full size in the modules that are imported after this one.
if (process.env['TAPMESH_SIZE'] !== 'soak') process.env['TAPMESH_SIZE'] = 'full'
